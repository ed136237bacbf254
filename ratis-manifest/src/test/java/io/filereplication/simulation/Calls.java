package io.filereplication.simulation;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.DeletedFile;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.client.LocalFileReplication;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.ReadableByteChannel;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;

/**
 * The application's calls of the real {@link FileReplication} in one life. Each method blocks, and any call may fail.
 */
final class Calls {
    /** Each simulated node has a filter, which takes no upload without attributes. */
    private static final Attributes OF_STREAMS = Attributes.of(Map.of("from", "stream"));

    private final Life life;
    private final SimulatedNode node;
    private final World world;
    private final Kernel kernel;
    private final LocalFileReplication local;
    private final FileReplication files;
    private final List<String> running = new ArrayList<>();

    /** One call of the API. */
    interface Call {
        void make() throws IOException, StorageException, InterruptedException;
    }

    /** A call that puts the files of {@code request}, and returns their entries. */
    interface Put {
        List<FileEntry> make(Promises.Request request) throws IOException, StorageException, InterruptedException;
    }

    Calls(Life life, LocalFileReplication files) {
        this.life = life;
        this.node = life.node();
        this.world = node.world();
        this.kernel = world.kernel();
        this.local = files;
        this.files = CallRecorder.wrap(FileReplication.class, files, world.returned());
    }

    SimulatedNode node() {
        return node;
    }

    Life life() {
        return life;
    }

    /** For the checkers and the operator. */
    LocalFileReplication files() {
        return local;
    }

    /** The same for the application, whose calls are recorded. */
    FileReplication api() {
        return files;
    }

    /** The names of the calls that have not returned. */
    List<String> running() {
        return running;
    }

    /** Makes the call, unless the node is closing. */
    void make(String name, Call call) {
        if (life.isClosing()) {
            return;
        }
        running.add(name);
        kernel.note(name, node.number());
        try {
            call.make();
        } catch (IOException | StorageException | InterruptedException e) {
            if (e.getCause() instanceof RuntimeException || e.getCause() instanceof Error) {
                kernel.escaped(kernel.current(), e);
            }
            kernel.note("call failed", 0);
            kernel.trace().comment(name + " on " + node + ": " + e);
        } catch (UncheckedIOException e) {
            if (!(e.getCause().getCause() instanceof StorageException)) {
                throw e;
            }
            kernel.note("call failed", 0); // the disk has failed during a listing of the trash
        } catch (IllegalStateException e) {
            // A listing fails if its node closes meanwhile, because it may be incomplete.
            if (!life.isClosing() || !String.valueOf(e.getMessage()).startsWith("Cannot list the trash")) {
                throw e;
            }
        } finally {
            running.remove(name);
        }
    }

    /** Makes the call, and lets {@link Promises} check its result. */
    void put(String name, Put put) {
        make(name, () -> {
            Promises.Request request = world.promises().request(life);
            try {
                world.promises().acknowledged(request, put.make(request));
            } catch (ChangeRefusedException | TooFewCopiesException e) {
                world.promises().rejected(request);
                throw e;
            } finally {
                world.promises().ended(request);
            }
        });
    }

    /** Waits for an asynchronous call, and throws its failure as a blocking call does. */
    <T> T await(CompletableFuture<T> result) throws IOException, StorageException, InterruptedException {
        try {
            return life.scheduler().get(result);
        } catch (CancellationException e) {
            throw new IOException("The call was cancelled");
        } catch (ExecutionException e) {
            Throwable cause = Reasons.unwrap(e);
            if (cause instanceof StorageException failure) {
                throw failure;
            }
            if (cause instanceof CancellationException && life.isClosing()) {
                throw new IOException("The node was closed");
            }
            if (cause instanceof TimeoutException) {
                throw new IOException("The call timed out");
            }
            throw cause instanceof IOException failure ? failure : new IOException(cause);
        }
    }

    /** Returns true if a put that is not streamed was acknowledged. */
    boolean put(FilePath path, byte[] content) {
        List<FileEntry> acknowledged = new ArrayList<>();
        if (world.variant().streamsPuts()) {
            stream(path, content, sent -> {
                kernel.pause(world.faults().between(1, 2_000_000_000L));
                return !world.faults().chance(5);
            });
        } else {
            put("put", request -> {
                acknowledged.add(files.put(path, request.put(path, content, Attributes.NONE), Attributes.NONE));
                return acknowledged;
            });
        }
        return !acknowledged.isEmpty();
    }

    /** See {@link Source#stream}. */
    void stream(FilePath path, byte[] content, IntPredicate client) {
        put("stream", request -> {
            var _ = request.put(path, content, OF_STREAMS);
            return List.of(files.put(path, untilClosed(content, client), OF_STREAMS));
        });
    }

    /** Like {@link #stream}, but the attributes come last, as with S3. */
    void upload(FilePath path, byte[] content, IntPredicate client) {
        put("upload", request -> {
            var _ = request.put(path, content, Attributes.NONE);
            try (FileChange change = files.change()) {
                write(change, path, untilClosed(content, client), Attributes.NONE);
                return change.commit();
            }
        });
    }

    /** Adds a file with {@link FileChange#create}. */
    static void write(FileChange change, FilePath path, ReadableByteChannel source, Attributes attributes)
            throws IOException, StorageException {
        try (FileChange.NewFile file = change.create(path, 0)) {
            ByteBuffer piece = ByteBuffer.allocate(300_000);
            while (source.read(piece.clear()) >= 0) {
                file.write(piece.flip());
            }
            file.finish(attributes);
        }
    }

    private ReadableByteChannel untilClosed(byte[] content, IntPredicate client) {
        return Source.stream(content, sent -> client.test(sent) && !life.isClosing());
    }

    void delete(FilePath path) {
        make("delete", () -> {
            ReplicatedLog log = world.log();
            int before = log.lastPosition();
            boolean wasRegistered = files.delete(path);
            boolean isRight = IntStream.rangeClosed(wasRegistered ? before + 1 : before, log.lastPosition())
                    .anyMatch(at -> !log.changeAt(at).entries().containsKey(path)
                            && (!wasRegistered || log.changeAt(at).paths().contains(path)));
            if (!isRight && !life.process().hasEnded()) {
                world.checks().violated(node, "the delete of " + path + " has the wrong result " + wasRegistered);
            }
        });
    }

    /**
     * Commits one change, as a compaction does.
     *
     * @param moves the sources, by their new path
     */
    void change(Map<FilePath, byte[]> puts, Map<FilePath, FileEntry> moves, Set<FilePath> deletes) {
        put("change", request -> {
            try (FileChange change = files.change()) {
                for (Map.Entry<FilePath, byte[]> put : puts.entrySet()) {
                    change.put(
                            put.getKey(), request.put(put.getKey(), put.getValue(), Attributes.NONE), Attributes.NONE);
                }
                for (Map.Entry<FilePath, FileEntry> move : moves.entrySet()) {
                    FileEntry source = move.getValue();
                    request.reuse(move.getKey(), world.book().contentOf(source.sha256()), source.attributes());
                    change.move(source, move.getKey());
                }
                deletes.forEach(change::delete);
                return change.commit();
            }
        });
    }

    /** Puts a part with its CRC32C, as S3 does. */
    void putPart(FilePath path, byte[] content) {
        CRC32C crc = new CRC32C();
        crc.update(content);
        byte[] value =
                ByteBuffer.allocate(Integer.BYTES).putInt((int) crc.getValue()).array();
        Attributes attributes = Attributes.of(
                Map.of("x-amz-checksum-crc32c", Base64.getEncoder().encodeToString(value)));
        put("put", request -> List.of(files.put(path, request.put(path, content, attributes), attributes)));
    }

    void concatenate(FilePath target, List<FileEntry> parts, byte[] content) {
        put("concatenate", request -> {
            request.reuse(target, content, Attributes.NONE);
            try (FileChange change = files.change()) {
                return change.concatenate(target, parts, Attributes.NONE).commit();
            }
        });
    }

    /** Registers the file that is at {@code path}, if there still is one. */
    void register(FilePath path) {
        world.faults().felt(FaultKind.REGISTERED_IN_PLACE, node);
        put("register", request -> {
            request.reuse(path, null, Attributes.NONE);
            return List.of(await(files.registerAsync(path, Attributes.NONE)));
        });
    }

    /** Registers each unregistered file that lies here in a change of its own. A file that fails is a violation. */
    void registerTree() {
        make("register tree", () -> {
            FileReplication.TreeResult result = await(files.registerTreeAsync("", Attributes.NONE));
            if (result.failed() > 0) {
                world.checks().violated(node, "files of a tree were not registered: " + result.failures());
            }
        });
    }

    /** Registers all files that lie here, as an operator does when the log is lost. */
    void registerEverything() {
        node.disk().publishedPaths().forEach(this::register);
    }

    /** Takes a deleted or replaced file back, as an operator does. */
    void restore() {
        put("restore", request -> {
            List<DeletedFile> versions = files.versions("");
            if (versions.isEmpty()) {
                return List.of();
            }
            DeletedFile one = versions.get(world.faults().below(versions.size()));
            FileEntry entry = one.entry();
            world.faults().felt(FaultKind.RESTORED, node);
            request.reuse(entry.path(), world.book().contentOf(entry.sha256()), entry.attributes());
            long step = kernel.steps();
            try (FileChange change = files.change()) {
                change.restore(one);
                boolean isIntact = node.keepsWhole(entry) || node.hasIntact(entry.path(), entry.sha256());
                if (world.counts().fails(Check.RESTORE_TAKES_INTACT_BYTES, !isIntact)
                        && !world.counts().excuses(Excuse.DAMAGED_DURING_RESTORE, node.damagedAt() >= step)) {
                    world.checks().violated(node, entry + " is restored from damaged bytes");
                }
                return change.expect(entry.path(), files.get(entry.path())).commit();
            }
        });
    }

    /** An empty path means the whole trash. */
    void emptyTrash(String path) {
        make("empty trash", () -> {
            Promises.Emptying emptying = world.promises().emptying(path);
            world.promises().emptied(emptying, path.isEmpty() ? files.emptyTrash() : files.emptyTrash(path));
        });
    }

    /** Says that the manifest is right, although the files here belong to another history. */
    void acceptManifest() {
        if (life.files().distrust() != null && !running.contains("accept")) {
            make("accept", () -> await(local.acceptManifestAsync()));
        }
    }
}
