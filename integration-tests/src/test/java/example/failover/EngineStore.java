package example.failover;

import static java.nio.charset.StandardCharsets.UTF_8;

import example.failover.Request.Behaviour;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.StorageException;
import io.filereplication.cluster.TestCluster;
import io.filereplication.failover.OneWriter;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.lucene.document.NumericDocValuesField;
import org.apache.lucene.document.StoredField;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.MatchAllDocsQuery;
import org.apache.lucene.search.ScoreDoc;
import org.apache.lucene.search.Sort;
import org.apache.lucene.search.SortField;
import org.apache.lucene.store.Directory;
import org.apache.lucene.store.FSDirectory;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;

/** A {@link Store} on one of the engines of docs/one-writer.md. */
abstract class EngineStore<E> implements Store {
    private final OneWriter<E> writer;

    EngineStore(FileReplication files, String name, Path directory, OneWriter.Engine<E> engine)
            throws StorageException {
        writer = OneWriter.start(files, "db/", FilePath.of("db-writer"), name, directory, engine, this::applyCommand);
    }

    /** Returns the index of {@code key}. */
    abstract int append(E engine, String key) throws Exception;

    abstract List<String> read(Path checkpoint) throws Exception;

    private int apply(E engine, Request request) throws Exception {
        if (request.behaviour() == Behaviour.REFUSES) {
            throw new OneWriter.UnchangedException(Request.PLANNED);
        }
        int index = append(engine, request.argument());
        if (request.behaviour() == Behaviour.THROWS) {
            throw new IllegalArgumentException(Request.PLANNED);
        }
        return index;
    }

    private byte[] applyCommand(E engine, byte[] command) throws Exception {
        return bytes(apply(engine, Request.parse(new String(command, UTF_8))));
    }

    private static byte[] bytes(int index) {
        return ByteBuffer.allocate(Integer.BYTES).putInt(index).array();
    }

    @Override
    public int write(Request request) throws Exception {
        return writer.write(engine -> apply(engine, request));
    }

    @Override
    public int submit(Request request) throws Exception {
        return ByteBuffer.wrap(writer.submit(request.toString().getBytes(UTF_8)))
                .getInt();
    }

    @Override
    public void restore(Path checkpoint) throws Exception {
        writer.restore(checkpoint);
    }

    @Override
    public List<String> read() throws Exception {
        try (FollowedViews.Lease lease = writer.views().acquireCurrent(TestCluster.TIMEOUT)) {
            return read(lease.directory().resolve("db"));
        }
    }

    @Override
    public void close() {
        writer.close();
    }

    static final class Rocks extends EngineStore<RocksDB> {
        Rocks(FileReplication files, String name, Path directory) throws StorageException {
            super(files, name, directory, new RocksEngine());
        }

        @Override
        int append(RocksDB db, String key) throws RocksDBException {
            int index = read(db).size();
            db.put(RocksEngine.NO_WAL, bytes(index), key.getBytes(UTF_8));
            return index;
        }

        @Override
        List<String> read(Path checkpoint) throws RocksDBException {
            try (RocksDB db = RocksDB.openReadOnly(RocksEngine.OPTIONS, checkpoint.toString())) {
                return read(db);
            }
        }

        private static List<String> read(RocksDB db) throws RocksDBException {
            List<String> keys = new ArrayList<>();
            try (RocksIterator rows = db.newIterator()) {
                for (rows.seekToFirst(); rows.isValid(); rows.next()) {
                    keys.add(new String(rows.value(), UTF_8));
                }
                rows.status();
            }
            return keys;
        }
    }

    static final class Lucene extends EngineStore<IndexWriter> {
        Lucene(FileReplication files, String name, Path directory) throws StorageException {
            super(files, name, directory, new LuceneEngine());
        }

        @Override
        int append(IndexWriter writer, String key) throws IOException {
            int index = writer.getDocStats().numDocs;
            writer.addDocument(List.of(new NumericDocValuesField("index", index), new StoredField("key", key)));
            return index;
        }

        @Override
        List<String> read(Path checkpoint) throws IOException {
            try (Directory directory = FSDirectory.open(checkpoint);
                    DirectoryReader reader = DirectoryReader.open(directory)) {
                Sort byIndex = new Sort(new SortField("index", SortField.Type.LONG));
                var searcher = new IndexSearcher(reader);
                List<String> keys = new ArrayList<>();
                for (ScoreDoc hit : searcher.search(MatchAllDocsQuery.INSTANCE, Integer.MAX_VALUE, byIndex).scoreDocs) {
                    keys.add(reader.storedFields().document(hit.doc).get("key"));
                }
                return keys;
            }
        }
    }
}
