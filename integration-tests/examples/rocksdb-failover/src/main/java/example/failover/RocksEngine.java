package example.failover;

import io.filereplication.failover.OneWriter;
import java.nio.file.Path;
import org.rocksdb.Checkpoint;
import org.rocksdb.CompactionStyle;
import org.rocksdb.InfoLogLevel;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteOptions;

class RocksEngine implements OneWriter.Engine<RocksDB> {
    static final Options OPTIONS = new Options()
            .setCreateIfMissing(true)
            .setCompactionStyle(CompactionStyle.UNIVERSAL) // also merges the small files of ascending keys
            .setMaxManifestFileSize(16 << 10) // each checkpoint sends this file
            .setInfoLogLevel(InfoLogLevel.WARN_LEVEL); // each checkpoint would log all files
    // The checkpoints make the writes durable, so RocksDB needs no log of its own.
    static final WriteOptions NO_WAL = new WriteOptions().setDisableWAL(true);

    @Override
    public RocksDB open(Path directory) throws RocksDBException {
        return RocksDB.open(OPTIONS, directory.toString());
    }

    @Override
    public Path checkpoint(RocksDB db, Path scratch) throws Exception {
        try (Checkpoint checkpoint = Checkpoint.create(db)) {
            checkpoint.createCheckpoint(scratch.toString());
        }
        return scratch;
    }

    @Override
    public void close(RocksDB db) {
        db.close();
    }

    @Override
    public boolean isImmutable(String name) {
        return name.endsWith(".sst") || name.endsWith(".blob") || name.startsWith("OPTIONS-");
    }
}
