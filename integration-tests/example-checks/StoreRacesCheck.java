package example.store;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FollowedViews;
import io.filereplication.client.InMemoryFileReplication;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;

/**
 * Lets a rival commit between the reads and the change of each writer, which the demo does only by chance. .ci/example
 * adds this class to its copy of the Parquet store.
 */
public final class StoreRacesCheck extends InMemoryFileReplication {
    private Step rival = () -> {};

    private interface Step {
        void run() throws Exception;
    }

    public static void main(String[] args) throws Exception {
        StoreRacesCheck files = new StoreRacesCheck();
        Path home = Files.createTempDirectory(Path.of("target"), "races").toRealPath();
        Database database = new Database(home.resolve("views"), home.resolve("scratch"));
        byte[] row = (Instant.now().minus(Duration.ofHours(2)) + ",load,1\n").getBytes(UTF_8);
        try (FollowedViews views = files.follow(Partition.PREFIX, home.resolve("views"))) {
            Ingester ingester = new Ingester(files, database, Duration.ofHours(1));
            Compactor compactor = new Compactor(files, views, database, Duration.ofDays(1));

            ingester.ingest("p", 1, row);
            files.requireConflict("A repeated batch", () -> ingester.ingest("p", 2, row), () -> {
                ingester.ingest("p", 2, row);
                compactor.runOnce();
            });
            ingester.ingest("p", 3, row);
            files.requireConflict("A stopped compactor", compactor::runOnce, compactor::stop);
            compactor.resume();
            files.requireConflict("A second compactor", compactor::runOnce, compactor::runOnce);

            try (FollowedViews.Lease lease = views.acquireCurrent(Duration.ofMinutes(2));
                    Database.Session session = database.open()) {
                session.readFiles(lease, lease.view().files());
                List<String> count = session.select("SELECT count(*) FROM points", StoreServer.TIMEOUT);
                if (!count.equals(List.of("3"))) {
                    throw new AssertionError("Expected 3 rows, but found " + count);
                }
                if (!session.select("FROM duckdb_external_file_cache()", StoreServer.TIMEOUT)
                        .isEmpty()) {
                    throw new AssertionError("DuckDB caches the files of each view");
                }
            }
        }
    }

    private void requireConflict(String name, Step loser, Step winner) throws Exception {
        rival = winner;
        try {
            loser.run();
            throw new AssertionError(name + " was not rejected");
        } catch (ChangeRefusedException e) {
            if (e.reason() != ChangeRefusedException.Reason.CONFLICT) {
                throw e;
            }
        }
    }

    @Override
    public FileChange change() {
        Step first = rival;
        rival = () -> {};
        try {
            first.run();
        } catch (Exception e) {
            throw new AssertionError("The rival has failed", e);
        }
        return super.change();
    }
}
