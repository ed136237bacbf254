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
import java.nio.file.Files;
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
    /** The files that this engine has got or has published. */
    private final Map<FilePath, FileEntry> known = new HashMap<>();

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
                } else {
                    try (InputStream verified = settings.files().open(file).newInputStream()) {
                        Files.copy(verified, target);
                    }
                }
                known.put(file.path(), file);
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
        Path checkpoint =
                settings.engine().checkpoint(engine, settings.scratch()).toRealPath();
        Map<FilePath, Path> sources = new HashMap<>();
        String separator = checkpoint.getFileSystem().getSeparator();
        Trees.walk(
                checkpoint,
                source -> {
                    String name = checkpoint.relativize(source).toString().replace(separator, "/");
                    sources.put(FilePath.of(settings.prefix() + name), source);
                },
                _ -> {});
        known.keySet().retainAll(sources.keySet());
        for (FileEntry registered : settings.registered()) {
            Path source = sources.get(registered.path());
            if (source == null) {
                change.delete(registered.path());
            } else if (isUnchanged(registered, source)) {
                sources.remove(registered.path());
            }
        }
        for (Map.Entry<FilePath, Path> source : sources.entrySet()) {
            change.put(source.getKey(), source.getValue());
        }
        Trees.delete(settings.scratch());
    }

    /** Another program may have replaced the registered file, and an engine may have used a name again. */
    private boolean isUnchanged(FileEntry registered, Path source) throws IOException {
        FileEntry own = known.get(registered.path());
        return own != null
                && own.hasContentOf(registered)
                && settings.engine().isImmutable(settings.nameOf(own.path()))
                && Files.size(source) == own.sizeBytes();
    }

    /** Commits {@code change}, which may be empty, unless the token has been replaced. */
    void commit(FileChange change) throws IOException, StorageException, InterruptedException {
        change.expect(settings.token(), token).commit().forEach(file -> known.put(file.path(), file));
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
