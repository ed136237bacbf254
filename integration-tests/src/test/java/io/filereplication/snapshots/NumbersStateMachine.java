package io.filereplication.snapshots;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.FileListSnapshotInfo;
import org.apache.ratis.util.FileUtils;
import org.apache.ratis.util.LifeCycle;

/**
 * An ordinary state machine that finds lost and invented writes. Each log entry {@code n17=17} has the next number. The
 * state has a hash of all applied entries, so members with the same hash have applied the same entries in the same
 * order.
 *
 * <p>A snapshot is a directory with several files. The state machine has only the newest one, which is the hardest case
 * for a transfer.
 */
final class NumbersStateMachine extends BaseStateMachine {
    /** Settings that tests change, also while the state machine runs. */
    static final class Controls {
        /** Takes no snapshots, so the log is not purged. */
        volatile boolean skipsSnapshots;
        /** Only for checkpoints. */
        volatile boolean namesWrongTerm;
        /** The time that each log entry takes. */
        volatile long applyMillis;
        /** Size of the part that differs in each snapshot. */
        volatile int changingBytes = 4_096;

        /**
         * Hears where the state machine is: {@code pause}, {@code reinitialize}, {@code reinitialized}, {@code apply}.
         */
        volatile Steps steps = step -> {};

        void beforeApply() {
            try {
                steps.reached("apply");
                Thread.sleep(applyMillis);
            } catch (IOException e) {
                throw new IllegalStateException(e);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }

    interface Steps {
        void reached(String step) throws IOException;
    }

    /**
     * @param last the highest number
     * @param gaps how often a number was missing
     * @param hash hash of all applied numbers
     */
    record State(long last, long gaps, long hash) {
        static final State EMPTY = new State(0, 0, 0);

        State after(long number) {
            return new State(Math.max(last, number), gaps + (number > last + 1 ? 1 : 0), hash * 1_000_003 + number);
        }

        static State parse(String text) {
            String[] numbers = text.split(" ", -1);
            return new State(Long.parseLong(numbers[0]), Long.parseLong(numbers[1]), Long.parseLong(numbers[2]));
        }

        @Override
        public String toString() {
            return last + " " + gaps + " " + hash;
        }
    }

    private final Controls controls;
    private volatile State state = State.EMPTY;
    private volatile SnapshotInfo latest;
    private final AtomicInteger installed = new AtomicInteger();
    private Path directory;

    NumbersStateMachine(Controls controls) {
        this.controls = controls;
    }

    State state() {
        return state;
    }

    /** Number of snapshots that this process has installed. */
    int installed() {
        return installed.get();
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
        super.initialize(server, group, storage);
        directory = storage.getStorageDir().getStateMachineDir().toPath();
        getLifeCycle().startAndTransition(this::load, IOException.class);
    }

    @Override
    public void pause() {
        try {
            controls.steps.reached("pause");
        } catch (IOException e) {
            throw new IllegalStateException(e);
        }
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    @Override
    public void reinitialize() throws IOException {
        controls.steps.reached("reinitialize");
        getLifeCycle().startAndTransition(this::load, IOException.class);
        installed.incrementAndGet();
        controls.steps.reached("reinitialized");
    }

    private void load() throws IOException {
        Files.createDirectories(directory);
        Optional<Path> newest;
        try (Stream<Path> children = Files.list(directory)) {
            newest = children.max(Comparator.naturalOrder());
        }
        if (newest.isPresent()) {
            SnapshotInfo loaded = snapshot(newest.get());
            state = State.parse(Files.readString(newest.get().resolve("state")));
            setLastAppliedTermIndex(loaded.getTermIndex());
            latest = loaded;
        }
    }

    /** The snapshot in a directory such as {@code 0000001042-3}, which is index and term. */
    private static SnapshotInfo snapshot(Path directory) throws IOException {
        String[] name = directory.getFileName().toString().split("-", -1);
        try (Stream<Path> files = Files.walk(directory)) {
            List<FileInfo> infos = files.filter(file ->
                            Files.isRegularFile(file) && !file.toString().endsWith(".md5"))
                    .map(file -> new FileInfo(file, null))
                    .toList();
            return new FileListSnapshotInfo(infos, Long.parseLong(name[1]), Long.parseLong(name[0]));
        }
    }

    @Override
    public long takeSnapshot() throws IOException {
        TermIndex applied = getLastAppliedTermIndex();
        SnapshotInfo newest = latest;
        if (controls.skipsSnapshots || getLifeCycleState() != LifeCycle.State.RUNNING || applied.getIndex() < 0) {
            return newest == null ? RaftLog.INVALID_LOG_INDEX : newest.getIndex();
        } else if (newest != null && newest.getIndex() == applied.getIndex()) {
            return applied.getIndex();
        }
        Path taken = directory.resolve(String.format("%010d-%d", applied.getIndex(), applied.getTerm()));
        Files.createDirectories(taken.resolve("parts"));
        Files.write(taken.resolve("parts/changing"), bytes(applied.getIndex(), controls.changingBytes));
        Files.write(taken.resolve("parts/common"), bytes(0, 4_096));
        Files.write(taken.resolve("empty"), new byte[0]);
        Files.writeString(taken.resolve("state"), state.toString(), StandardCharsets.US_ASCII);
        latest = snapshot(taken);
        List<Path> all;
        try (Stream<Path> children = Files.list(directory)) {
            all = children.sorted().toList();
        }
        for (Path old : all.subList(0, all.size() - 1)) {
            FileUtils.deleteFully(old);
        }
        return applied.getIndex();
    }

    private static byte[] bytes(long seed, int count) {
        byte[] bytes = new byte[count];
        new SplittableRandom(seed).nextBytes(bytes);
        return bytes;
    }

    @Override
    public SnapshotInfo getLatestSnapshot() {
        return latest;
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        String change = entry.getStateMachineLogEntry().getLogData().toStringUtf8();
        controls.beforeApply();
        state = state.after(Long.parseLong(change.substring(change.indexOf('=') + 1)));
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        return CompletableFuture.completedFuture(Message.EMPTY);
    }

    @Override
    public CompletableFuture<Message> query(Message request) {
        return CompletableFuture.completedFuture(Message.valueOf(state.toString()));
    }
}
