package io.filereplication.demo;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.TestCluster;
import io.filereplication.node.control.Amounts;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.ToLongFunction;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.awaitility.core.ConditionTimeoutException;
import org.awaitility.core.TerminalFailureException;

/**
 * The demo: {@code mvn -B -ntp -q -Pdemo verify}. Three nodes run on this machine. A compactor merges small Parquet
 * files, each time in one change. Meanwhile, DuckDB sums all rows on each node, and nodes are killed. They catch up
 * alternately by log replay and from a snapshot.
 *
 * <p>Options: {@code --compactions N} and {@code --kills N}. The exit code is 0 if every sum over a view was right and
 * all nodes have all files undamaged.
 */
public final class Demo {
    static final String TLS = "-Dnode.tls=secret";

    private static final List<String> NODES = List.of("n1", "n2", "n3");
    private static final int FILES_AT_ONCE = 3;
    /** Number of compactions before a killed node is restarted. */
    private static final int AWAY = 2;

    private final PrintStream out;
    private final int compactions;
    private final int kills;
    private final long begun = System.nanoTime();
    private final Set<Long> rightSums = ConcurrentHashMap.newKeySet();
    private final List<Watched> watched = new ArrayList<>();
    private int compacted;
    private long total;

    /** A node with two readers, one of a view and one of the published files. */
    private record Watched(String id, Reader view, Reader listing) {
        void resume() {
            view.setPaused(false);
            listing.setPaused(false);
        }
    }

    Demo(PrintStream out, int compactions, int kills) {
        if (kills < 0 || compactions <= (long) AWAY * kills) {
            throw new IllegalArgumentException("--compactions " + compactions + " does not fit --kills " + kills
                    + ": give " + AWAY + " compactions for each kill, and at least one more");
        }
        this.out = out;
        this.compactions = compactions;
        this.kills = kills;
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        // gRPC would print its notices between the steps.
        Logger.getLogger("").setLevel(Level.WARNING);
        int compactions = 5;
        int kills = 2;
        for (int i = 0; i + 1 < arguments.length; i += 2) {
            int value = Integer.parseInt(arguments[i + 1]);
            switch (arguments[i]) {
                case "--compactions" -> compactions = value;
                case "--kills" -> kills = value;
                default ->
                    throw new IllegalArgumentException(
                            "The options are --compactions N and --kills N, not " + arguments[i]);
            }
        }
        System.exit(new Demo(System.out, compactions, kills).run(temporaryCluster()) ? 0 : 1);
    }

    /** A cluster in a temporary directory. The end of this process ends the nodes and deletes the directory. */
    static Commands temporaryCluster() throws IOException, InterruptedException {
        Path directory = Files.createTempDirectory("file-replication-").toRealPath();
        Commands nodes = new Commands(directory, List.of());
        Runtime.getRuntime()
                .addShutdownHook(new Thread(
                        () -> {
                            try {
                                nodes.close();
                                TestCluster.wipe(directory);
                            } catch (IOException | InterruptedException e) {
                                System.err.println(e.getMessage());
                            }
                        },
                        "demo-cleanup"));
        return nodes;
    }

    /** Runs the demo. Returns true if all sums and files were right. */
    boolean run(Commands nodes) throws InterruptedException {
        try {
            boolean isRight = show(nodes);
            say(isRight ? "The demo passed." : "The demo failed: see above.");
            return isRight;
        } catch (TerminalFailureException e) {
            // A node has died, and the message has the end of its log.
            say("The demo failed: " + e.getMessage());
            return false;
        } catch (IOException | SQLException | AssertionError | ConditionTimeoutException e) {
            out.println(nodes.describe());
            say("The demo failed: " + e.getMessage());
            return false;
        }
    }

    private boolean show(Commands nodes) throws IOException, SQLException, InterruptedException {
        say("Starting the nodes n1, n2 and n3 in " + nodes.home());
        Outages outages = new Outages(nodes, NODES);
        outages.startAll();
        say("The cluster is ready. A writer now adds small Parquet files, and merges them in atomic changes:");
        explain("  fr put 1.parquet 2.parquet 3.parquet sales/");
        explain("  fr change --put merged.parquet=sales/merged.parquet --rm sales/1.parquet --rm ...");
        explain("Meanwhile, DuckDB sums all rows on each node, both in the live directory and in a view.");
        explain("A view is a directory that shows the files before or after a change, but never a mixture:");
        explain("  fr view sales/ views/n1 --follow");
        Path sources = Files.createDirectory(nodes.home().resolve("sources"));
        try (Sales sales = new Sales(sources)) {
            for (String id : NODES) {
                Path view = nodes.home().resolve("views").resolve(id);
                Files.createDirectories(view);
                nodes.begin(id, "view", "sales/", view.toString(), "--follow", "--interval", "200ms");
                watched.add(new Watched(
                        id,
                        new Reader(view.resolve("current"), rightSums),
                        new Reader(nodes.directory(id).resolve("files"), rightSums)));
            }
            for (Watched node : watched) {
                nodes.await(node.id() + " has a view", node.view()::hasDirectory);
                node.view().start();
                node.listing().start();
            }
            for (int kill = 1; kill <= kills; kill++) {
                // Spreads the outages evenly after the first compaction.
                compactUntil(1 + (compactions - 1L) * kill / kills - AWAY, NODES.get(0), nodes, sales);
                showOutage(kill, outages, nodes, sales);
            }
            compactUntil(compactions, NODES.get(0), nodes, sales);
            nodes.await(
                    "DuckDB has queried each view",
                    () -> watched.stream().allMatch(node -> node.view().queries() > 0));
            for (Watched node : watched) {
                node.view().end();
                node.listing().end();
            }
            return summary(nodes);
        }
    }

    private void showOutage(int number, Outages outages, Commands nodes, Sales sales)
            throws IOException, SQLException, InterruptedException {
        String away = NODES.get((number + 1) % NODES.size());
        List<String> running = NODES.stream().filter(id -> !id.equals(away)).toList();
        String others = String.join(" and ", running);
        outages.kill(away);
        say("Killed " + away + ". Writes continue on " + others + ".");
        compactUntil((long) compacted + AWAY, running.get(0), nodes, sales);
        // Only the restarted node's view needs checking now. The other readers would slow down the restart.
        for (Watched node : watched) {
            node.listing().setPaused(true);
            node.view().setPaused(!node.id().equals(away));
        }
        if (number % 2 == 0) {
            outages.purgeLogs(running);
            say(others + " took a snapshot, and purged the log entries that " + away + " has missed.");
        }
        say("Restarting " + away + ", which has missed " + AWAY + " merges.");
        Outages.CatchUp caughtUp = outages.restart(away);
        say(away + " caught up " + (caughtUp.isFromSnapshot() ? "from a snapshot" : "by log replay")
                + ". It had to fetch " + Amounts.files(caughtUp.fetchedFiles()) + ", and now has all "
                + caughtUp.files() + ".");
        watched.forEach(Watched::resume);
    }

    /**
     * Puts small files through the node {@code writer} and merges them, until the demo has made {@code count}
     * compactions.
     */
    private void compactUntil(long count, String writer, Commands nodes, Sales sales)
            throws IOException, SQLException, InterruptedException {
        while (compacted < count) {
            List<Path> inputs = new ArrayList<>();
            for (int i = 1; i <= FILES_AT_ONCE; i++) {
                int number = compacted * FILES_AT_ONCE + i;
                inputs.add(sales.write(number));
                total += Sales.sum(number);
            }
            // Adds the new sum first, because some nodes publish the new files before the command ends.
            rightSums.add(total);
            List<String> put = new ArrayList<>(List.of("put"));
            inputs.forEach(file -> put.add(file.toString()));
            put.add("sales/");
            nodes.on(writer, put.toArray(String[]::new)).succeeds();

            compacted++;
            Path merged = sales.merge(inputs, "merged-" + compacted + ".parquet");
            List<String> change =
                    new ArrayList<>(List.of("change", "--put", merged + "=sales/" + merged.getFileName()));
            inputs.forEach(file -> change.addAll(List.of("--rm", "sales/" + file.getFileName())));
            nodes.on(writer, change.toArray(String[]::new)).succeeds();
        }
    }

    private boolean summary(Commands nodes) throws IOException, InterruptedException {
        nodes.awaitWell(NODES.get(0));
        for (String id : NODES) {
            nodes.on(id, "verify").succeeds();
        }
        long queries = sum(node -> node.view().queries());
        long wrong = sum(node -> node.view().wrong());
        say("Every node has every file, and all checksums match.");
        explain(String.format(
                "Queries in views:            %,d of %,d failed or returned a wrong sum.", wrong, queries));
        explain(String.format(
                "Queries in live directories: %,d of %,d failed or returned a wrong sum.",
                sum(node -> node.listing().wrong()), sum(node -> node.listing().queries())));
        explain(
                "In a live directory, a merge can replace files in the middle of a query. Views exist to prevent this.");
        return wrong == 0;
    }

    private long sum(ToLongFunction<Watched> number) {
        return watched.stream().mapToLong(number).sum();
    }

    /** Continues the last step on a line without a time. */
    private void explain(String line) {
        out.println("       " + line);
    }

    private void say(String sentence) {
        out.printf("%3d s  %s%n", TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - begun), sentence);
    }
}
