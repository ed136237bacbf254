package example.values;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.apache.ratis.io.MD5Hash;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.util.AtomicFileOutputStream;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.MD5FileUtil;

/**
 * The state of a {@link LargeValueStore}: the path of each key, and the current epoch. It never opens a value, so apply
 * never waits for a file. The log entries are {@code put EPOCH PATH KEY}, {@code get KEY}, {@code delete KEY} and
 * {@code fence}. The only query asks for the epoch.
 */
class LargeValueStateMachine extends BaseStateMachine {
    /** The prefix of a key in a snapshot. */
    private static final String KEY = "key.";

    private final SimpleStateMachineStorage snapshots = new SimpleStateMachineStorage();
    private final Map<String, String> paths = new HashMap<>();
    private long epoch;

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        String reply = apply(entry.getStateMachineLogEntry().getLogData().toStringUtf8());
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        return CompletableFuture.completedFuture(Message.valueOf(reply));
    }

    private synchronized String apply(String entry) {
        if (entry.equals("fence")) {
            epoch++;
            notifyAll();
            return Long.toString(epoch);
        }
        if (entry.startsWith("get ")) {
            return paths.getOrDefault(entry.substring("get ".length()), "");
        }
        if (entry.startsWith("delete ")) {
            paths.remove(entry.substring("delete ".length()));
            return "";
        }
        String[] words = entry.split(" ", 4);
        String path = words[2];
        String key = words[3];
        if (Long.parseLong(words[1]) == epoch) {
            paths.put(key, path);
        }
        // A repeated entry succeeds in a later epoch too, because no sweep deletes a path that its key still names.
        return Boolean.toString(path.equals(paths.get(key)));
    }

    @Override
    public synchronized CompletableFuture<Message> query(Message request) {
        return CompletableFuture.completedFuture(Message.valueOf(Long.toString(epoch)));
    }

    /**
     * Waits until this member has reached {@code minEpoch}, and returns the paths that its keys name. No key can ever
     * name another path of an earlier epoch.
     */
    synchronized Set<String> awaitPaths(long minEpoch, Duration timeout) throws InterruptedException, TimeoutException {
        long deadline = System.nanoTime() + timeout.toNanos();
        while (epoch < minEpoch) {
            long left = deadline - System.nanoTime();
            if (left <= 0) {
                throw new TimeoutException(getId() + " is still in epoch " + epoch + ", and not in " + minEpoch);
            }
            TimeUnit.NANOSECONDS.timedWait(this, left);
        }
        return Set.copyOf(paths.values());
    }

    // Snapshots. They include the epoch, or a member that loads one would accept entries that the others reject.

    private synchronized Properties save() {
        Properties saved = new Properties();
        saved.setProperty("epoch", Long.toString(epoch));
        paths.forEach((key, path) -> saved.setProperty(KEY + key, path));
        return saved;
    }

    private synchronized void load(Properties saved) {
        epoch = Long.parseLong(saved.getProperty("epoch"));
        paths.clear();
        for (String name : saved.stringPropertyNames()) {
            if (name.startsWith(KEY)) {
                paths.put(name.substring(KEY.length()), saved.getProperty(name));
            }
        }
        notifyAll();
    }

    @Override
    public synchronized long takeSnapshot() throws IOException {
        if (getLifeCycleState() == LifeCycle.State.PAUSED) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        TermIndex applied = getLastAppliedTermIndex();
        File file = snapshots.getSnapshotFile(applied.getTerm(), applied.getIndex());
        if (!file.exists()) {
            write(save(), file);
        }
        try (FileChannel directory = FileChannel.open(file.getParentFile().toPath(), StandardOpenOption.READ)) {
            directory.force(true); // Ratis may now purge the log.
        }
        FileInfo written = new FileInfo(file.toPath(), MD5FileUtil.readStoredMd5ForFile(file));
        snapshots.updateLatestSnapshot(new SingleFileSnapshotInfo(written, applied));
        return applied.getIndex();
    }

    private static void write(Properties state, File file) throws IOException {
        ByteArrayOutputStream buffer = new ByteArrayOutputStream();
        state.store(buffer, null);
        byte[] bytes = buffer.toByteArray();
        // The checksum comes first, so that a crash leaves no snapshot without one.
        MD5FileUtil.saveMD5File(file, MD5Hash.newInstance(MD5FileUtil.newMD5().digest(bytes)));
        // No try-with-resources: close() gives the file its name even after a failed write.
        AtomicFileOutputStream out = new AtomicFileOutputStream(file);
        try {
            out.write(bytes);
            out.close();
        } finally {
            out.abort(); // does nothing after close()
        }
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
        super.initialize(server, group, storage);
        snapshots.init(storage);
        reinitialize();
    }

    /** Ratis is about to replace the directory of the snapshots, so none may be written any longer. */
    @Override
    public synchronized void pause() {
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    @Override
    public void reinitialize() throws IOException {
        SingleFileSnapshotInfo newest = snapshots.loadLatestSnapshot();
        if (newest != null) {
            // A part of a snapshot would load too, and a sweep on this member would delete the values that it lacks.
            File file = newest.getFile().getPath().toFile();
            MD5FileUtil.verifySavedMD5(file, MD5FileUtil.computeMd5ForFile(file));
            Properties saved = new Properties();
            try (InputStream in = Files.newInputStream(file.toPath())) {
                saved.load(in);
            }
            load(saved);
            setLastAppliedTermIndex(newest.getTermIndex());
        } else {
            requireNoSnapshot();
        }
        if (getLifeCycleState() != LifeCycle.State.RUNNING) {
            getLifeCycle().startAndTransition(() -> {});
        }
    }

    /** Ratis only logs an error such as a damaged checksum file, and then reports that there is no snapshot. */
    private void requireNoSnapshot() throws IOException {
        Path directory = snapshots.getSnapshotFile(0, 0).toPath().getParent();
        try (Stream<Path> files = Files.list(directory)) {
            if (files.map(file -> file.getFileName().toString())
                    .anyMatch(SimpleStateMachineStorage.SNAPSHOT_REGEX.asMatchPredicate())) {
                throw new IOException("Cannot load the snapshots in " + directory + ". The log says why");
            }
        }
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return snapshots;
    }
}
