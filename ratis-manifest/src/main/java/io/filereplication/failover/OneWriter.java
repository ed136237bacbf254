package io.filereplication.failover;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.CommandPort;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.Internal;
import io.filereplication.Leadership;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.disk.DirectoryLock;
import io.filereplication.failover.Call.Sharing;
import io.filereplication.log.Reasons;
import io.filereplication.time.Ticker;
import java.io.IOException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Runs a storage engine that allows only one writer, such as RocksDB, Lucene or SQLite, on the instance whose node
 * leads the group. Another instance takes over if this one fails, and has every acknowledged write. Start one on each
 * voter, and close it before the node.
 *
 * <pre>{@code
 * var writer = OneWriter.start(node.files(), "db/", FilePath.of("db-writer"), directory, engine, (db, command) -> {
 *     db.put(keyOf(command), valueOf(command));
 *     return new byte[0];
 * });
 * writer.submit(command);
 * }</pre>
 *
 * <p>{@link #submit} takes a command on any member, and {@link #write} takes a callback on the leader.
 *
 * <p>When its node leads, the writer replaces a small file, the <i>token</i>, checks out the last checkpoint, and opens
 * the engine. It publishes each checkpoint in one change that {@linkplain FileChange#expect expects} this token, so the
 * log rejects the changes of a former writer. After a lost token and after any failure, the writer closes the engine,
 * and starts again from the last checkpoint.
 *
 * <p>Three failures without a published checkpoint between them are the problem {@link Problem.Code#WRITER_FAILS}. If
 * they continue for 15 s, the node tries to hand the leadership over. That pause doubles with each attempt, up to ten
 * minutes. The leader of an application's own group never moves.
 *
 * <p>A callback or a call of the engine that has run for a minute is that problem too. The writer never interrupts it.
 * If no caller waits for it any more, the node hands over in the same way, and the other calls fail with
 * {@link NotWriterException}. {@link Engine#close} has no caller, and neither has {@link Engine#open} outside a
 * restore, so the node hands over after ten minutes of those.
 *
 * <p>The writer owns the files below its prefix: each checkpoint deletes all others there, and replaces changed ones.
 *
 * <p>Thread-safe. One thread of the writer makes all calls of the {@link Engine}, of the {@link Handler} and of each
 * {@link Write}.
 *
 * @param <E> the open engine
 */
public final class OneWriter<E> implements AutoCloseable {
    /** The largest command that {@link #submit} accepts. */
    public static final int MAX_COMMAND_BYTES = CommandPort.MAX_BYTES;
    /** The largest result that a {@link Handler} may return. */
    public static final int MAX_RESULT_BYTES = CommandPort.MAX_BYTES;

    private static final Duration SUBMIT_TIMEOUT = Duration.ofSeconds(30);

    /**
     * Tells the writer how to use an engine. Each method may block.
     *
     * @param <E> the open engine
     */
    public interface Engine<E> {
        /**
         * Opens the engine on the last checkpoint.
         *
         * @param directory has the files of the checkpoint, or is empty if there is none yet. Immutable files are
         *     read-only links, and the others are copies. The directory is deleted after {@link #close}
         */
        E open(Path directory) throws Exception;

        /**
         * Returns a directory from which {@link #open} can restore the present state, with all writes so far. It may
         * have subdirectories, but empty ones are not published. Its files need no fsync, and must not change until the
         * next call of this engine or of a write. The checkpoint fails if it has a pipe, a device, a link to a
         * directory or a name that is not valid UTF-8, or if it adds, changes and deletes 10,000 files or more.
         *
         * @param scratch does not exist yet, and is deleted afterwards. Create the checkpoint there, or return a
         *     directory that the engine keeps up to date
         */
        Path checkpoint(E engine, Path scratch) throws Exception;

        /** Closes the engine. It need not save anything. An exception is logged. */
        void close(E engine) throws Exception;

        /**
         * Returns true if the engine never writes to a file with this name after a checkpoint has included it. Such a
         * file is published once, and is linked instead of copied. The engine may give the name to a new file: the
         * writer hashes each file whose inode, size or modification time has changed, and publishes it if its bytes
         * differ.
         *
         * @param name relative to the checkpoint, such as {@code shard-1/000012.sst}
         */
        boolean isImmutable(String name);
    }

    /**
     * A callback that uses the open engine.
     *
     * @param <E> the open engine
     * @param <R> the result
     */
    @FunctionalInterface
    public interface Write<E, R extends @Nullable Object> {
        /**
         * Changes the engine, or only reads it. Do not pass anything that you have read to others before
         * {@link OneWriter#write} has returned, because it may never be published. Read from the engine, because the
         * {@linkplain OneWriter#views views} give a callback no lease. The writer never runs a callback twice, and
         * never interrupts it.
         *
         * @throws UnchangedException if the callback refuses, and has left the engine as it found it
         * @throws Exception any other exception discards the engine, with all writes since the last checkpoint. For the
         *     next ten seconds, each callback gets a checkpoint of its own
         */
        R apply(E engine) throws Exception;
    }

    /**
     * Applies the commands of {@link #submit} on the writer. In a rolling deploy, it gets the commands of older and of
     * newer instances.
     *
     * @param <E> the open engine
     */
    @FunctionalInterface
    public interface Handler<E> {
        /**
         * Applies one command, by the rules of {@link Write#apply}. A command runs again if its checkpoint was
         * discarded, so change nothing but the engine. The caller gets the message of an exception, but no cause.
         *
         * @return the result for the caller. More than {@link #MAX_RESULT_BYTES} count as an exception, so the command
         *     then has no effect
         * @throws UnknownCommandException if this version of the program does not know the command
         * @throws UnchangedException if the handler refuses, and has left the engine as it found it
         * @throws Exception any other exception discards the engine. The other commands of the checkpoint are repeated
         */
        byte[] apply(E engine, byte[] command) throws Exception;
    }

    /**
     * A {@link Write} or a {@link Handler} throws this exception to declare that the engine is as this callback found
     * it. The engine then still has the earlier writes of the same checkpoint. So check before you change anything, or
     * undo only your own changes. If the engine can only return to its last commit, as Lucene does, throw another
     * exception.
     */
    public static sealed class UnchangedException extends IOException {
        private static final long serialVersionUID = 1L;

        public UnchangedException(String message) {
            super(message);
        }

        public UnchangedException(Throwable cause) {
            super(Reasons.of(cause), cause);
        }
    }

    /** The {@link Handler} does not know the command, or the writer has no handler. The engine is unchanged. */
    public static final class UnknownCommandException extends UnchangedException {
        private static final long serialVersionUID = 1L;

        public UnknownCommandException(String message) {
            super(message);
        }
    }

    /** The write had no effect, because this instance is not the writer. */
    public static final class NotWriterException extends IOException {
        private static final long serialVersionUID = 1L;

        private final @Nullable String address;

        NotWriterException(String prefix, @Nullable String address) {
            super("This instance does not write " + prefix
                    + (address == null
                            ? ", and knows no address of another writer: use submit, or try again on the leader"
                            : ": send the write to " + address));
            this.address = address;
        }

        /** The address of the last writer that this node has seen. Empty if there is none, or if it was this one. */
        public Optional<String> address() {
            return Optional.ofNullable(address);
        }
    }

    private final Instance instance;
    private final CallQueue<E> calls = new CallQueue<>();
    private final Commands<E> commands;
    private final FollowedViews views;
    private final Ticker clock;
    /** Runs the program's code, and owns the directory and its lock. */
    private final Thread writer;
    /** Owns the views, and ends last unless {@link #writer} hangs. */
    private final Thread watchdog;

    /**
     * Starts the writer of this instance, without an address. Does not wait for the engine. The log and
     * {@code InMemoryFileReplication.setLeader} know this instance as {@code directory.toString()}.
     *
     * @param prefix the directory of the checkpoints among the replicated files, such as {@code db/}
     * @param token the path of the token, outside {@code prefix}
     * @param directory for this writer's engine and views. Is created if necessary; outside the storage root, on the
     *     same mount
     * @throws IllegalArgumentException if {@code prefix} or {@code token} breaks these rules
     * @throws StorageException if {@code directory} cannot be used; of the kind {@link StorageException.Kind#BUSY} if
     *     another writer uses it
     */
    public static <E> OneWriter<E> start(
            FileReplication files, String prefix, FilePath token, Path directory, Engine<E> engine, Handler<E> handler)
            throws StorageException {
        return start(files, prefix, token, null, directory, engine, handler, System::nanoTime);
    }

    /**
     * Like {@link #start(FileReplication, String, FilePath, Path, Engine, Handler)}, for a program that also redirects
     * its clients to the writer.
     *
     * @param address any text that tells the other instances where to send writes; at most 256 bytes of UTF-8
     */
    public static <E> OneWriter<E> start(
            FileReplication files,
            String prefix,
            FilePath token,
            String address,
            Path directory,
            Engine<E> engine,
            Handler<E> handler)
            throws StorageException {
        Objects.requireNonNull(address, "address");
        return start(files, prefix, token, address, directory, engine, handler, System::nanoTime);
    }

    /**
     * Like {@link #start(FileReplication, String, FilePath, String, Path, Engine, Handler)}, for a program that only
     * redirects its clients. This writer refuses each command as unknown.
     */
    public static <E> OneWriter<E> start(
            FileReplication files, String prefix, FilePath token, String address, Path directory, Engine<E> engine)
            throws StorageException {
        return start(files, prefix, token, address, directory, engine, (_, _) -> {
            throw new UnknownCommandException(
                    "The writer of " + prefix + " has no handler for commands: pass one to OneWriter.start");
        });
    }

    static <E> OneWriter<E> start(
            FileReplication files,
            String prefix,
            FilePath token,
            @Nullable String address,
            Path directory,
            Engine<E> engine,
            Handler<E> handler,
            Ticker clock)
            throws StorageException {
        FilePath root = FilePath.of(prefix.endsWith("/") ? prefix.substring(0, prefix.length() - 1) : prefix);
        if (token.equals(root) || token.isAbove(root) || root.isAbove(token)) {
            throw new IllegalArgumentException("The token " + token + " collides with the checkpoints below " + root
                    + "/: choose a path outside, such as " + root + "-writer");
        }
        Objects.requireNonNull(engine, "engine");
        Objects.requireNonNull(handler, "handler");
        var instance = new Instance(files, root.value() + "/", token, address, directory);
        var _ = instance.isLeader(); // in the fake, the first writer leads
        FollowedViews views = files.follow(instance.prefix(), directory);
        try {
            OneWriter<E> started = new OneWriter<>(instance, engine, handler, claim(instance), views, clock);
            instance.announce(started.commands);
            started.writer.start();
            started.watchdog.start();
            return started;
        } catch (StorageException e) {
            views.close();
            throw e;
        }
    }

    /** Locks the directory, and deletes the files that a killed process has left there. */
    private static DirectoryLock claim(Instance instance) throws StorageException {
        Path directory = instance.directory();
        DirectoryLock lock = null;
        try {
            Path file = directory.toRealPath().resolve("writer-lock");
            lock = DirectoryLock.take(file, file, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
            if (lock == null) {
                throw new StorageException(
                        StorageException.Kind.BUSY,
                        "Another writer uses " + directory + ": close it, or give each writer its own directory");
            }
            instance.clear();
            return lock;
        } catch (IOException e) {
            if (lock != null) {
                lock.close();
            }
            throw new StorageException("Cannot use " + directory + " for a writer: " + Reasons.of(e), e);
        }
    }

    private OneWriter(
            Instance instance,
            Engine<E> engine,
            Handler<E> handler,
            DirectoryLock lock,
            FollowedViews followed,
            Ticker clock) {
        this.instance = instance;
        this.clock = clock;
        commands = new Commands<>(instance, calls, handler, clock);
        var watched = new WatchedEngine<>(engine, calls, clock);
        var streak = new FailureStreak(clock);
        var loop = new WriterLoop<>(instance, calls, watched, followed, streak, clock);
        writer = newThread("", loop::run, lock::close);
        watchdog = newThread(
                "-watchdog",
                new Watchdog<>(instance, calls, commands, watched, streak, writer, clock)::run,
                followed::close);
        views = new ReaderViews(followed, () -> isWritersThread() && watched.isInCallback());
    }

    private Thread newThread(String suffix, Runnable task, Runnable release) {
        return Thread.ofPlatform()
                .name("writer-" + instance.prefix() + suffix)
                .daemon()
                .unstarted(() -> {
                    try {
                        task.run();
                    } finally {
                        release.run();
                    }
                });
    }

    /**
     * Runs {@code write} on the engine, and returns its result when a checkpoint with it is committed. Writes that wait
     * meanwhile share the next checkpoint. After a shared checkpoint, the writer waits at most 50 ms for the same
     * callers to write again. If this node has just become the leader, the call also waits for the engine to open. To
     * give up, interrupt the call.
     *
     * @throws NotWriterException at once if this node does not lead, or later if its writer hangs. The write had no
     *     effect
     * @throws UnchangedException if {@code write} has thrown it, after a commit has shown that the engine was current
     * @throws ChangeRefusedException if the write was not applied, and never will be. The cause is the failure of this
     *     callback, of the engine or of the commit. The reason is {@link Reason#DISCARDED} if another callback of the
     *     same checkpoint has thrown, {@link Reason#CONFLICT} if another writer has taken over, and
     *     {@link Reason#CLOSED} after {@link #close}
     * @throws OutcomeUnknownException if the write may have taken effect, or may still do so
     * @throws InterruptedException the write may still take effect if it has begun
     * @throws IllegalStateException if a callback of this writer makes the call
     */
    public <R extends @Nullable Object> R write(Write<E, R> write) throws IOException, InterruptedException {
        return write(write, Sharing.NEW);
    }

    /**
     * Like {@link #write}, but with a checkpoint of its own. The callback may run for any time, as a migration does.
     */
    @Internal
    public <R extends @Nullable Object> R writeAlone(Write<E, R> write) throws IOException, InterruptedException {
        return write(write, Sharing.ALONE);
    }

    /** See {@link Leadership#take}. */
    @Internal
    public Leadership.Hold takeLeadership() throws ChangeRefusedException, InterruptedException {
        return instance.files().leadership().take(instance.name());
    }

    private <R extends @Nullable Object> R write(Write<E, R> write, Sharing sharing)
            throws IOException, InterruptedException {
        var callback = new Call.Callback<>(Objects.requireNonNull(write, "write"), sharing, clock.nanoTime());
        await(callback);
        return callback.result();
    }

    /** Calls {@link #submit(byte[], Duration)} with a timeout of 30 s. */
    public byte[] submit(byte[] command) throws IOException, InterruptedException {
        return submit(command, SUBMIT_TIMEOUT);
    }

    /**
     * Lets the {@link Handler} of the writer apply {@code command}, and returns the result when a checkpoint with it is
     * committed. Works on any member, and waits through a fail-over. The command takes effect at most once, because it
     * is repeated only if it was certainly not applied. Concurrent commands share checkpoints, and have no order.
     *
     * @param command at most {@link #MAX_COMMAND_BYTES}
     * @throws UnchangedException if the handler has thrown it, after a commit has shown that the engine was current
     * @throws ChangeRefusedException if the command was not applied, and never will be. The reason is
     *     {@link Reason#INVALID} if the command or its result is too large or the handler has thrown,
     *     {@link Reason#NOT_SENT} after the timeout or if the engine has failed, and {@link Reason#CLOSED} after
     *     {@link #close}
     * @throws OutcomeUnknownException if the command may have taken effect, or may still do so, as after a lost reply
     * @throws InterruptedException the command may still take effect
     * @throws IllegalStateException if a callback or the handler of this writer makes the call
     */
    public byte[] submit(byte[] command, Duration timeout) throws IOException, InterruptedException {
        requireOtherThread();
        if (!timeout.isPositive()) {
            throw new IllegalArgumentException("The timeout must be positive, but is " + timeout);
        }
        if (command.length > MAX_COMMAND_BYTES) {
            throw invalid("The command has " + command.length + " bytes, but the limit is " + MAX_COMMAND_BYTES
                    + ": split it, or put the data as a file");
        }
        return commands.submit(command.clone(), timeout);
    }

    /**
     * Replaces the database with the checkpoint in {@code checkpoint}, and returns when that is committed. All later
     * writes continue from there. The restore runs between two batches of writes, even while the engine cannot open the
     * published checkpoint. It copies the files and opens the engine on them, and only then commits them, in one
     * change. Writes wait meanwhile. Waits and fails as {@link #write} does.
     *
     * @param checkpoint has the files as {@link Engine#open} gets them, such as {@code db} in a backup. May be on any
     *     mount, and is only read. Only the engine checks the files, so run {@code fr backup --check} first
     * @throws ChangeRefusedException if nothing was restored. The reason is {@link Reason#INVALID} if the directory is
     *     empty or has a whole backup, if one change cannot hold its files and the deletes of the present ones, or if
     *     the engine cannot open them
     * @throws IOException if {@code checkpoint} cannot be listed, or has a file that no checkpoint can have
     */
    public void restore(Path checkpoint) throws IOException, InterruptedException {
        List<CheckpointFile> files = CheckpointFile.list(checkpoint);
        if (files.isEmpty()) {
            throw invalid(checkpoint + " has no files, so a restore would delete the database: name a checkpoint");
        }
        // Most engines would ignore these files, and open an empty database.
        if (files.stream().anyMatch(this::revealsBackup)) {
            throw invalid(checkpoint + " is a whole backup or a directory of backups, and no checkpoint:"
                    + " name the directory " + instance.prefix() + " inside one backup");
        }
        await(new Call.Restore<>(files));
    }

    /** The token and the list of a backup lie outside the prefix. */
    private boolean revealsBackup(CheckpointFile file) {
        return file.name().equals(instance.token().value())
                || ("/" + file.name()).contains("/" + FilePath.RESERVED_SEGMENT + "/");
    }

    private static ChangeRefusedException invalid(String message) {
        return new ChangeRefusedException(Reason.INVALID, message, Map.of());
    }

    private void requireOtherThread() {
        if (isWritersThread()) {
            throw new IllegalStateException("A callback of a writer cannot wait for a write: use the engine directly");
        }
    }

    private void await(Call<E> call) throws IOException, InterruptedException {
        requireOtherThread();
        if (!calls.isClosed() && !instance.isLeader()) {
            throw instance.notWriter();
        }
        if (!calls.add(call)) {
            throw instance.closed();
        }
        try {
            call.await();
        } catch (InterruptedException e) {
            calls.withdraw(call);
            throw e;
        }
    }

    /**
     * The views of the prefix, for the readers of this instance. Each has exactly one checkpoint, and
     * {@link FollowedViews#acquireCurrent} includes every acknowledged write. {@link #close} closes them.
     *
     * <p>Inside a {@link Write}, a request for a lease throws {@link IllegalStateException}, because a view lacks the
     * earlier writes of the same checkpoint.
     */
    public FollowedViews views() {
        return views;
    }

    /** The address of the last writer that this node has seen, which may be this one. */
    public Optional<String> address() {
        return instance.lastWriter();
    }

    /**
     * Finishes the writes that have begun, fails the others, and closes the engine and the views. Blocks, without a
     * quorum until the running commit gives up. Also waits up to a minute for the results of the commands that this
     * instance has sent to the leader. An interrupt ends only the wait. Idempotent.
     *
     * <p>If a callback or a call of the engine has run for a minute, its writes fail too, and this method returns. The
     * writer's thread then keeps the engine and the directory until that call ends, so no other writer can start there.
     */
    @Override
    public void close() {
        calls.close();
        try {
            if (!isWritersThread()) {
                watchdog.join();
                commands.awaitReplies(); // the program closes its node next, which would lose them
            }
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    private boolean isWritersThread() {
        return Thread.currentThread().equals(writer);
    }
}
