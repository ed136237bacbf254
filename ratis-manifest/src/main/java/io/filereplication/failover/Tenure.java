package io.filereplication.failover;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.StorageException;
import io.filereplication.disk.Trees;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One token, and the engine that was opened after it. After any failure, close the tenure: its engine may differ from
 * the published files. The next token also fences a commit whose outcome is unknown. Not thread-safe.
 */
final class Tenure<E> implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Tenure.class);
    private static final Duration CHECKOUT_TIMEOUT = Duration.ofMinutes(1);

    /**
     * The settings of a writer.
     *
     * @param prefix ends with a slash
     * @param claim the attributes of the token
     */
    record Settings<E>(
            FileReplication files,
            String prefix,
            FilePath token,
            Attributes claim,
            Path directory,
            OneWriter.Engine<E> engine) {
        Path work() {
            return directory.resolve("writer-engine");
        }

        Path scratch() {
            return directory.resolve("writer-checkpoint");
        }

        @Nullable
        FileEntry currentToken() {
            return files.get(token);
        }

        /** Returns a new token, or null if another writer has replaced {@code present} first. */
        @Nullable
        FileEntry replaceToken(@Nullable FileEntry present) throws IOException, StorageException, InterruptedException {
            byte[] unique = UUID.randomUUID().toString().getBytes(UTF_8);
            try (FileChange change = files.change()) {
                change.write(token, claim, out -> out.write(unique));
                return change.expect(token, present).commit().getFirst();
            } catch (ChangeRefusedException e) {
                if (Objects.equals(currentToken(), present)) {
                    throw e;
                }
                return null;
            }
        }

        List<FileEntry> registered() {
            return files.list(prefix, null, Integer.MAX_VALUE);
        }

        String nameOf(FilePath path) {
            return path.value().substring(prefix.length());
        }

        void clear() throws IOException {
            Trees.delete(work());
            Trees.delete(scratch());
        }
    }

    private final Settings<E> settings;
    private final FileEntry token;
    private final E engine;
    /** The immutable files that this engine has got or has published, by their names in the checkpoint. */
    private final Map<String, FileEntry> known = new HashMap<>();

    /** Checks out the last checkpoint, and opens the engine. {@code token} must be committed. */
    Tenure(Settings<E> settings, FileEntry token, FollowedViews views) throws Exception {
        this.settings = settings;
        this.token = token;
        try {
            checkOut(views);
            engine = settings.engine().open(settings.work());
        } catch (Throwable e) {
            clearQuietly();
            throw e;
        }
    }

    private void checkOut(FollowedViews views) throws IOException, StorageException, InterruptedException {
        settings.clear();
        Path work = Files.createDirectory(settings.work());
        Set<String> directories = new HashSet<>();
        try (FollowedViews.Lease lease = views.acquireCurrent(CHECKOUT_TIMEOUT)) {
            if (lease.view().excluded() > 0) {
                throw new IOException(
                        "This node's filter excludes " + lease.view().excluded() + " of the files below "
                                + settings.prefix() + ": let every voter store all of them");
            }
            for (FileEntry file : lease.view().files()) {
                String name = settings.nameOf(file.path());
                Path target = Trees.createParents(work, name, directories);
                if (settings.engine().isImmutable(name)) {
                    Files.createLink(
                            target, lease.directory().resolve(file.path().value()));
                    known.put(name, file);
                } else {
                    try (InputStream verified = settings.files().open(file).newInputStream()) {
                        Files.copy(verified, target);
                    }
                }
            }
        }
    }

    E engine() {
        return engine;
    }

    FileEntry token() {
        return token;
    }

    /** Lets the engine make a checkpoint, and adds its difference from the registered files to {@code change}. */
    void addCheckpoint(FileChange change) throws Exception {
        Map<String, Path> sources = new HashMap<>();
        collect(settings.engine().checkpoint(engine, settings.scratch()), "", sources);
        known.keySet().retainAll(sources.keySet());
        for (FileEntry registered : settings.registered()) {
            String name = settings.nameOf(registered.path());
            FileEntry own = known.get(name);
            if (!sources.containsKey(name)) {
                change.delete(registered.path());
            } else if (own != null && own.hasContentOf(registered)) { // unless another program has replaced it
                sources.remove(name);
            }
        }
        for (Map.Entry<String, Path> source : sources.entrySet()) {
            change.put(FilePath.of(settings.prefix() + source.getKey()), source.getValue());
        }
        Trees.delete(settings.scratch());
    }

    /** Needs no stat for a known file, because a checkpoint for each small write may have thousands of them. */
    private void collect(Path directory, String above, Map<String, Path> sources) throws IOException {
        try (DirectoryStream<Path> children = Files.newDirectoryStream(directory)) {
            for (Path child : children) {
                String name = above + child.getFileName();
                if (!known.containsKey(name) && Files.isDirectory(child, LinkOption.NOFOLLOW_LINKS)) {
                    collect(child, name + "/", sources);
                } else {
                    sources.put(name, child);
                }
            }
        }
    }

    /** Commits {@code change}, which may be empty, unless the token has been replaced. */
    void commit(FileChange change) throws IOException, StorageException, InterruptedException {
        for (FileEntry file : change.expect(settings.token(), token).commit()) {
            String name = settings.nameOf(file.path());
            if (settings.engine().isImmutable(name)) {
                known.put(name, file);
            }
        }
    }

    @Override
    public void close() {
        try {
            settings.engine().close(engine);
        } catch (Throwable e) {
            LOG.warn("The engine of {} has failed to close", settings.prefix(), e);
        }
        clearQuietly();
    }

    /** The links would keep the space of the files that the next writer deletes. */
    private void clearQuietly() {
        try {
            settings.clear();
        } catch (IOException e) {
            LOG.warn("Cannot delete the files of the engine of {}: {}", settings.prefix(), Reasons.of(e));
        }
    }
}
