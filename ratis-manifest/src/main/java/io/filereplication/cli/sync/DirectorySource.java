package io.filereplication.cli.sync;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cli.cache.DigestCache;
import io.filereplication.cli.change.Commit;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.session.NodeOption;
import io.filereplication.cli.session.Registered;
import io.filereplication.cli.sync.Comparison.Action;
import io.filereplication.cli.sync.Comparison.Step;
import io.filereplication.cli.sync.SourceTree.LocalFile;
import io.filereplication.cli.sync.SourceTree.Role;
import io.filereplication.disk.FileHasher;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.Offer;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.write.S3Files;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * A local directory as the source of a {@link Comparison}. Not thread-safe.
 *
 * <p>The digest of a file comes from the cache, or else the file is hashed. A large file is offered to the node,
 * because a command runs without Java's second compiler, and hashes several times more slowly.
 */
final class DirectorySource implements Comparison.Source<LocalFile> {
    /** A smaller file is hashed in less time than a request takes. */
    private static final int OFFERED_BYTES = 256 << 10;

    private final SourceTree tree;
    private final Rules rules;
    private final DigestCache cache;
    private final NodeOption node;
    private final Progress progress;
    private final byte[] buffer = new byte[OFFERED_BYTES];
    private long hashedFiles;
    private long hashedBytes;

    /**
     * Says how the source is compared.
     *
     * @param deletes true if registered files that the source lacks are deleted
     * @param trustsEmpty true if that includes those below a directory without files
     * @param putsUnchanged true if unchanged files are put again, so that enough members hold them
     * @param listsUnchanged true if the steps of unchanged files are kept, too
     */
    record Rules(
            Attributes attributes,
            boolean deletes,
            boolean trustsEmpty,
            boolean putsUnchanged,
            boolean listsUnchanged) {}

    DirectorySource(SourceTree tree, Rules rules, DigestCache cache, NodeOption node, Progress progress) {
        this.tree = tree;
        this.rules = rules;
        this.cache = cache;
        this.node = node;
        this.progress = progress;
    }

    @Override
    public FilePath path(LocalFile source) {
        return source.path();
    }

    @Override
    public @Nullable Step<LocalFile> compare(LocalFile source, @Nullable Registered file, long passed)
            throws CommandFailure, IOException {
        long position = tree.isList() ? source.position() : passed;
        FileEntry entry = file == null ? null : file.entry();
        if (source.role() != Role.FILE) {
            Action action = source.role() == Role.LEFT_OUT || tree.isExcluded(source.path())
                    ? Action.PROTECTED
                    : rules.deletes ? Action.UNSEEN : Action.STAYS;
            return new Step<>(action, position, source.path(), source, entry, null);
        }
        Sha256 sha256 = cache.find(source.stamped());
        if (sha256 == null && !Files.isReadable(tree.file(source.path()))) {
            if (!Files.exists(tree.file(source.path()))) {
                throw Commit.changed(tree.file(source.path()).toString(), "it is gone");
            }
            tree.rejectUnreadable(tree.file(source.path()));
            return null;
        }
        if (file == null) {
            return new Step<>(Action.NEW, position, source.path(), source, null, sha256);
        }
        if (sha256 == null
                && source.stamp().isFile()
                && source.stamp().sizeBytes() == file.entry().sizeBytes()) {
            sha256 = hash(source);
        }
        boolean isSame = sha256 != null
                && file.entry().hasContent(sha256, source.stamp().sizeBytes())
                && S3Files.hasAttributes(file.entry(), rules.attributes);
        Action action =
                !isSame ? Action.CHANGED : file.isLacking() || rules.putsUnchanged ? Action.AGAIN : Action.UNCHANGED;
        return new Step<>(action, position, source.path(), source, entry, sha256);
    }

    @Override
    public @Nullable Action absent(FilePath path) {
        if (isMarkerOfS3(path)) {
            return null;
        }
        return tree.isExcluded(path) ? Action.PROTECTED : rules.deletes ? Action.DELETED : Action.STAYS;
    }

    /**
     * At the top directory, the markers are among the registered files. Buckets stay, and {@link TreeChange} deletes
     * folders.
     */
    boolean isMarkerOfS3(FilePath path) {
        return tree.prefix.isEmpty() && S3Files.isMarker(path);
    }

    Sha256 hash(LocalFile source) throws CommandFailure, IOException {
        Path file = tree.file(source.path());
        // The file may have become a pipe, which would block the command.
        requireUnchanged(source);
        Sha256 sha256 = source.stamp().sizeBytes() > OFFERED_BYTES ? hashOnNode(file) : null;
        if (sha256 == null) {
            sha256 = hashHere(file);
        }
        requireUnchanged(source);
        hashedFiles++;
        hashedBytes += source.stamp().sizeBytes();
        cache.learn(source.path(), sha256);
        return sha256;
    }

    private void requireUnchanged(LocalFile source) throws CommandFailure {
        if (!source.stamp().isStillThatOf(tree.file(source.path()))) {
            throw Commit.changed(tree.file(source.path()).toString(), "it was written, replaced or removed");
        }
    }

    /** Returns null if the node does not see the file. */
    private @Nullable Sha256 hashOnNode(Path file) throws CommandFailure {
        List<Sha256> replied = new ArrayList<>();
        node.run(RequestProto.newBuilder().setHash(Offer.of(file)), reply -> {
            if (reply.hasContent()) {
                replied.add(Sha256.of(reply.getContent().getSha256().toByteArray()));
            } else {
                show(reply.getProgress().getDone());
            }
        });
        return replied.isEmpty() ? null : replied.get(0);
    }

    private Sha256 hashHere(Path file) throws CommandFailure, IOException {
        AtomicLong done = new AtomicLong();
        try (InputStream bytes = Files.newInputStream(file)) {
            return FileHasher.sha256(bytes, buffer, read -> show(done.addAndGet(read)));
        } catch (NoSuchFileException e) {
            throw Commit.changed(file.toString(), "it is gone");
        }
    }

    private void show(long bytesOfThisFile) {
        progress.show("comparing", hashedBytes + bytesOfThisFile, 0, true);
    }

    /** The number of files that were read. */
    long hashedFiles() {
        return hashedFiles;
    }
}
