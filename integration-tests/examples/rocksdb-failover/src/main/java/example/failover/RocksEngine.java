package example.failover;

import io.filereplication.failover.OneWriter;
import java.nio.file.Path;
import org.rocksdb.Checkpoint;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

class RocksEngine implements OneWriter.Engine<RocksDB> {
    static final Options OPTIONS = new Options().setCreateIfMissing(true);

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
        return name.endsWith(".sst");
    }
}
