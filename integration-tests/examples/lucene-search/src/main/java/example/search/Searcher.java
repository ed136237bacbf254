package example.search;

import static java.util.stream.Collectors.toMap;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.IndexReader;
import org.apache.lucene.index.MultiReader;
import org.apache.lucene.index.StoredFields;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.Query;
import org.apache.lucene.search.ScoreDoc;
import org.apache.lucene.store.ByteBuffersDirectory;
import org.apache.lucene.store.Directory;
import org.apache.lucene.store.FSDirectory;
import org.apache.lucene.store.FilterDirectory;
import org.apache.lucene.store.IOContext;
import org.apache.lucene.store.IndexInput;
import org.apache.lucene.util.IOUtils;

/** Searches this member's copy of the index, and opens only the new segments after a commit. Thread-safe. */
final class Searcher implements Closeable {
    private final FollowedViews views;
    private final NewestView directory = new NewestView();

    private IndexReader reader = new MultiReader();
    private long logIndex = -1;
    /** The files of the reader's view. */
    private Map<FilePath, Sha256> opened = Map.of();

    Searcher(FileReplication files, Path viewsDirectory) throws IOException, StorageException {
        views = files.follow(Indexer.PREFIX, viewsDirectory);
    }

    /** Returns the ids of the best matches among all documents that were acknowledged before this call. */
    List<String> search(Query query, int limit) throws IOException, StorageException, InterruptedException {
        IndexReader current;
        // Use acquire instead if results may lag a moment. That call needs neither a round trip nor a quorum.
        try (FollowedViews.Lease lease = views.acquireCurrent(Duration.ofSeconds(30))) {
            current = retainReader(lease);
        }
        // Lucene has opened all its files, and open files stay readable without the lease.
        try {
            StoredFields fields = current.storedFields();
            List<String> ids = new ArrayList<>();
            for (ScoreDoc hit : new IndexSearcher(current).search(query, limit).scoreDocs) {
                ids.add(fields.document(hit.doc).get("id"));
            }
            return ids;
        } finally {
            current.decRef();
        }
    }

    private synchronized IndexReader retainReader(FollowedViews.Lease lease) throws IOException {
        FileReplication.View view = lease.view();
        if (view.excluded() > 0) {
            throw new IOException("This member's filter excludes files of the index: search on another member");
        }
        if (view.logIndex() > logIndex) {
            Map<FilePath, Sha256> digests = view.files().stream().collect(toMap(FileEntry::path, FileEntry::sha256));
            // There is no index before the first commit.
            IndexReader next = digests.isEmpty() ? new MultiReader() : open(lease);
            reader.decRef();
            reader = next;
            opened = digests;
            logIndex = view.logIndex();
        }
        reader.incRef();
        return reader;
    }

    private IndexReader open(FollowedViews.Lease lease) throws IOException {
        // After the index was restored or created again, Lucene reuses the names of segments for other documents.
        boolean isRewritten = lease.view().files().stream()
                .anyMatch(file ->
                        opened.containsKey(file.path()) && !file.sha256().equals(opened.get(file.path())));
        try (Directory view = FSDirectory.open(lease.directory().resolve(Indexer.PREFIX))) {
            directory.view = view;
            IndexReader reopened =
                    !isRewritten && reader instanceof DirectoryReader old ? DirectoryReader.openIfChanged(old) : null;
            return reopened != null ? reopened : DirectoryReader.open(directory);
        }
    }

    @Override
    public synchronized void close() throws IOException {
        IOUtils.close(views::close, reader);
    }

    /** Lucene reuses open segments only within one Directory, but each view has another path. */
    private static final class NewestView extends FilterDirectory {
        private Directory view = in;

        NewestView() {
            super(new ByteBuffersDirectory()); // so that no write can reach a view
        }

        @Override
        public String[] listAll() throws IOException {
            return view.listAll();
        }

        @Override
        public long fileLength(String name) throws IOException {
            return view.fileLength(name);
        }

        @Override
        public IndexInput openInput(String name, IOContext context) throws IOException {
            return view.openInput(name, context);
        }
    }
}
