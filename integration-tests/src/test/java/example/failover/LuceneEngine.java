package example.failover;

import io.filereplication.failover.OneWriter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.index.IndexWriterConfig;
import org.apache.lucene.index.SegmentInfos;
import org.apache.lucene.store.FSDirectory;
import org.apache.lucene.store.MMapDirectory;

/** The engine that docs/one-writer.md shows. */
class LuceneEngine implements OneWriter.Engine<IndexWriter> {
    @Override
    public IndexWriter open(Path directory) throws IOException {
        FSDirectory index = new MMapDirectory(directory) {
            @Override
            public void sync(Collection<String> names) {} // Lucene would open the read-only links for writing
        };
        return new IndexWriter(index, new IndexWriterConfig());
    }

    @Override
    public Path checkpoint(IndexWriter writer, Path scratch) throws IOException {
        writer.commit();
        FSDirectory index = (FSDirectory) writer.getDirectory();
        Files.createDirectory(scratch);
        for (String name : SegmentInfos.readLatestCommit(index).files(true)) {
            Files.createLink(scratch.resolve(name), index.getDirectory().resolve(name));
        }
        return scratch;
    }

    @Override
    public void close(IndexWriter writer) throws IOException {
        writer.rollback();
    }

    @Override
    public boolean isImmutable(String name) {
        return true;
    }
}
