package example.search;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import org.apache.lucene.document.Document;
import org.apache.lucene.document.Field;
import org.apache.lucene.document.StringField;
import org.apache.lucene.document.TextField;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.index.IndexWriterConfig;
import org.apache.lucene.index.SegmentInfos;
import org.apache.lucene.index.Term;
import org.apache.lucene.store.Directory;
import org.apache.lucene.store.FSDirectory;
import org.apache.lucene.store.FilterDirectory;
import org.apache.lucene.util.IOUtils;

/**
 * Writes the index in a private directory, and replicates each Lucene commit as one change. After any failure, close
 * the indexer and create another, because its directory may differ from the replicated index. Not thread-safe.
 */
final class Indexer implements Closeable {
    static final String PREFIX = "index/";
    /** An empty file that the first commit creates, and that no commit deletes. Lucene ignores it. */
    static final FilePath MARKER = FilePath.of(PREFIX + "created");

    private final FileReplication files;
    private final Path work;
    private final IndexWriter writer;
    /** The files of the last replicated commit. */
    private final Map<FilePath, FileEntry> replicated = new HashMap<>();

    /** Continues from the last commit of any member. Replaces the directory {@code work}. */
    Indexer(FileReplication files, Path work) throws IOException, StorageException, InterruptedException {
        this.files = files;
        this.work = work;
        IOUtils.rm(work);
        files.awaitCurrent().join();
        // The view consists of hard links. Lucene can work there, because it never modifies an existing file.
        FileReplication.View view = files.view(PREFIX, work, Duration.ofMinutes(1));
        view.files().forEach(file -> replicated.put(file.path(), file));
        Directory directory = new FilterDirectory(FSDirectory.open(work.resolve(PREFIX))) {
            /** Lucene would open the read-only links for writing. The replicated commit makes the files durable. */
            @Override
            public void sync(Collection<String> names) {}
        };
        writer = new IndexWriter(directory, new IndexWriterConfig().setCommitOnClose(false));
    }

    /** Adds or replaces a document, so that a client can safely repeat a request. */
    void put(String id, String text) throws IOException {
        Document document = new Document();
        document.add(new StringField("id", id, Field.Store.YES));
        document.add(new TextField("text", text, Field.Store.NO));
        writer.updateDocument(new Term("id", id), document);
    }

    /** Returns when a majority has the documents on disk. Conflicts if another indexer has committed meanwhile. */
    void commit() throws IOException, StorageException, InterruptedException {
        writer.commit();
        Set<FilePath> needed = new HashSet<>(Set.of(MARKER));
        for (String name : SegmentInfos.readLatestCommit(writer.getDirectory()).files(true)) {
            needed.add(FilePath.of(PREFIX + name));
        }
        try (FileChange change = files.change()) {
            // These deletes include the previous segments_N. Only one writer can delete it, which fences the others.
            for (FileEntry file : replicated.values()) {
                if (!needed.contains(file.path())) {
                    change.delete(file.path()).expect(file.path(), file);
                }
            }
            // The first commit has no segments_N to delete, so the marker is its fence.
            if (!replicated.containsKey(MARKER)) {
                change.write(MARKER, Attributes.NONE, out -> {}).expect(MARKER, null);
            }
            for (FilePath path : needed) {
                if (!replicated.containsKey(path) && !path.equals(MARKER)) {
                    change.put(path, work.resolve(path.value()));
                }
            }
            change.commit().forEach(file -> replicated.put(file.path(), file));
        }
        replicated.keySet().retainAll(needed);
    }

    @Override
    public void close() throws IOException {
        IOUtils.close(writer, writer.getDirectory(), () -> IOUtils.rm(work));
    }
}
