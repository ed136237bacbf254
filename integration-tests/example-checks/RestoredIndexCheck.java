package example.search;

import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileReplication;
import io.filereplication.client.InMemoryFileReplication;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.apache.lucene.search.MatchAllDocsQuery;

/**
 * Checks that a running searcher follows an index that was restored from a backup and then written again. The script
 * .ci/example adds this class to its copy of the Lucene example.
 */
public final class RestoredIndexCheck {
    private RestoredIndexCheck() {}

    public static void main(String[] args) throws Exception {
        Path home = Files.createTempDirectory(Path.of("target"), "restored");
        FileReplication files = new InMemoryFileReplication();
        try (Searcher searcher = new Searcher(files, home.resolve("views"))) {
            requireHits(searcher);
            index(files, home, "first");
            Path backup = home.resolve("backup");
            List<FileEntry> saved =
                    files.view(Indexer.PREFIX, backup, Duration.ofMinutes(1)).files();
            index(files, home, "undone");
            requireHits(searcher, "first", "undone");

            restore(files, backup, saved);
            index(files, home, "second");
            requireHits(searcher, "first", "second");
            index(files, home, "third");
            requireHits(searcher, "first", "second", "third");

            files.delete(Indexer.MARKER); // as in an index that was copied from elsewhere
            requireHits(searcher, "first", "second", "third");
        }
    }

    private static void index(FileReplication files, Path home, String id) throws Exception {
        try (Indexer indexer = new Indexer(files, home.resolve("writer"))) {
            indexer.put(id, "text");
            indexer.commit();
        }
    }

    /** Like {@code fr restore --from --delete}, this leaves the unchanged files alone. */
    private static void restore(FileReplication files, Path backup, List<FileEntry> saved) throws Exception {
        List<FileEntry> present = files.list(Indexer.PREFIX, null, 100);
        try (FileChange change = files.change()) {
            present.stream().filter(file -> !saved.contains(file)).forEach(file -> change.delete(file.path()));
            for (FileEntry file : saved) {
                if (!present.contains(file)) {
                    change.put(file.path(), backup.resolve(file.path().value()));
                }
            }
            change.commit();
        }
    }

    private static void requireHits(Searcher searcher, String... ids) throws Exception {
        List<String> found = searcher.search(MatchAllDocsQuery.INSTANCE, 100);
        if (!Set.copyOf(found).equals(Set.of(ids))) {
            throw new AssertionError("Expected " + List.of(ids) + ", but found " + found);
        }
    }
}
