package io.filereplication.cli.sync;

import io.filereplication.Sha256;
import io.filereplication.cli.change.Commit;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.session.NodeOption;
import io.filereplication.cli.sync.SourceTree.Source;
import io.filereplication.disk.FileHasher;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.Offer;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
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
 * Takes the digest of a source from the cache, or else hashes the file. A large file is offered to the node, because a command runs without
 * Java's second compiler, and hashes several times more slowly. Not thread-safe.
 */
public final class SourceDigests implements Comparison.Digests {
    /** A smaller file is hashed in less time than a request takes. */
    private static final int OFFERED_BYTES = 256 << 10;

    private final SourceTree tree;
    private final DigestCache cache;
    private final NodeOption node;
    private final Progress progress;
    private final byte[] buffer = new byte[OFFERED_BYTES];
    private long hashedFiles;
    private long hashedBytes;

    public SourceDigests(SourceTree tree, DigestCache cache, NodeOption node, Progress progress) {
        this.tree = tree;
        this.cache = cache;
        this.node = node;
        this.progress = progress;
    }

    @Override
    public @Nullable Sha256 known(Source source) throws IOException {
        return cache.find(source);
    }

    @Override
    public Sha256 hash(Source source) throws CommandFailure, IOException {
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

    private void requireUnchanged(Source source) throws CommandFailure {
        if (!tree.isUnchanged(source)) {
            throw Commit.changed(tree.file(source.path()).toString(), "it was written, replaced or removed");
        }
    }

    /** Returns null if the node does not see the file. */
    private @Nullable Sha256 hashOnNode(Path file) throws CommandFailure {
        List<Sha256> replied = new ArrayList<>();
        try (ControlClient client = node.connect()) {
            client.run(RequestProto.newBuilder().setHash(Offer.of(file)).build(), reply -> {
                if (reply.hasContent()) {
                    replied.add(Sha256.of(reply.getContent().getSha256().toByteArray()));
                } else {
                    show(reply.getProgress().getDone());
                }
            });
        }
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
