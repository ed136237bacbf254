package example.failover;

import io.filereplication.FollowedViews;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.stream.Stream;
import org.rocksdb.Checkpoint;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.WriteOptions;

/** A RocksDB that every instance can read, and that the leader writes. Thread-safe. */
final class Store {
    private final Options options = new Options().setCreateIfMissing(true);
    /** The checkpoints make the writes durable, so RocksDB needs no log of its own. */
    private final WriteOptions writeOptions = new WriteOptions().setDisableWAL(true);

    private final ReplicatedGroup group;
    private final FollowedViews views;
    private final Path directory;
    private final String address;
    private final Runnable beforeCommit;
    // Both are null unless this instance writes.
    private OneWriter writer;
    private RocksDB db;

    /** {@code beforeCommit} lets the demo freeze this process. */
    Store(ReplicatedGroup group, Path directory, String address, Runnable beforeCommit) throws Exception {
        this.group = group;
        this.views = group.files().follow(OneWriter.PREFIX, directory.resolve("views"));
        this.directory = directory;
        this.address = address;
        this.beforeCommit = beforeCommit;
    }

    /** Makes this instance the writer while its node leads. Call this regularly. */
    synchronized void followLeadership() throws Exception {
        if (db != null && !(group.isLeader() && writer.hasToken())) {
            stopWriting();
        }
        if (db == null && group.isLeader()) {
            Path work = Files.createDirectory(cleared("work"));
            writer = new OneWriter(group.files(), views, address, work);
            db = RocksDB.open(options, work.toString());
        }
    }

    /** Returns true when the write is safe, and false if this instance is not the writer. */
    synchronized boolean put(byte[] key, byte[] value) throws Exception {
        if (db == null) {
            return false;
        }
        try (Checkpoint checkpoint = Checkpoint.create(db)) {
            db.put(writeOptions, key, value);
            Path target = cleared("checkpoint");
            checkpoint.createCheckpoint(target.toString());
            beforeCommit.run();
            writer.publish(target);
            return true;
        } catch (Exception e) {
            stopWriting(); // the database may differ from the published one
            throw e;
        }
    }

    private void stopWriting() {
        db.close();
        db = null;
        writer = null;
    }

    /** Sees every acknowledged write. Returns null for an unknown key. */
    byte[] get(byte[] key) throws Exception {
        try (FollowedViews.Lease lease = views.acquireCurrent(Duration.ofSeconds(10))) {
            if (lease.view().files().isEmpty()) {
                return null;
            }
            try (RocksDB view = RocksDB.openReadOnly(
                    options, lease.directory().resolve(OneWriter.PREFIX).toString())) {
                return view.get(key);
            }
        }
    }

    private Path cleared(String name) throws IOException {
        Path path = directory.resolve(name);
        delete(path);
        return path;
    }

    static void delete(Path tree) throws IOException {
        if (Files.exists(tree)) {
            try (Stream<Path> all = Files.walk(tree)) {
                for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(each);
                }
            }
        }
    }
}
