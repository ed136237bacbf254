package io.filereplication.demo;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.TestCluster;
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
import org.awaitility.core.ConditionTimeoutException;
import org.awaitility.core.TerminalFailureException;

/**
 * The demo: {@code mvn -B -ntp -q -Pdemo verify}. Three nodes run on this machine. A compactor merges small Parquet files, each time in one
 * change. Meanwhile, DuckDB sums all rows on each node, and nodes are killed.
 *
 * <p>Options: {@code --compactions N} and {@code --kills N}. The exit code is 0 if every sum over a view was right and all nodes have all files
 * undamaged.
 */
public final class Demo {
    static final String TLS = "-Dnode.tls=secret";

    private static final List<String> NODES = List.of("n1", "n2", "n3");
    private static final int FILES_AT_ONCE = 3;
    /** Number of changes before a killed node is restarted. */
    private static final int AWAY = 2;

    private final PrintStream out;
    private final int compactions;
    private final int kills;
    private final long begun = System.nanoTime();
    private final Set<Long> rightSums = ConcurrentHashMap.newKeySet();
    private final List<Watched> watched = new ArrayList<>();
    private final boolean hasTerminal = hasTerminal();

    /** A node with two readers, one of a view and one of the published files. */
    private record Watched(String id, Reader view, Reader listing) {}

    Demo(PrintStream out, int compactions, int kills) {
        this.out = out;
        this.compactions = compactions;
        this.kills = kills;
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        int compactions = 12;
        int kills = 1;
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

    /** Since JDK 22, there is always a console, so this also returns true if the output is a file. */
    @SuppressWarnings("SystemConsoleNull")
    private static boolean hasTerminal() {
        return System.console() != null && System.getenv("TERM") != null;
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

    /** Starts these nodes as a group with TLS, and waits until the group is healthy. */
    static void startAll(Commands nodes, List<String> ids) throws IOException {
        for (String id : ids) {
            nodes.startAmong(ids, id, TLS);
        }
        nodes.awaitWell(ids.get(0));
    }

    /** Runs the demo. Returns true if all sums and files were right. */
    boolean run(Commands nodes) throws InterruptedException {
        try {
            boolean isRight = show(nodes);
            say(isRight ? "The demo ended well." : "The demo failed: see above.");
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
        say("Three nodes start below " + nodes.home() + ", each with: fr node --dir n1 --id n1 --peer ...");
        startAll(nodes, NODES);
        say("The cluster is well. Each node keeps a view for DuckDB: fr view sales/ views/n1 --follow --dir n1");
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
            compact(nodes, sales);
            for (Watched node : watched) {
                node.view().end();
                node.listing().end();
            }
            return summary(nodes);
        }
    }

    /** Repeatedly puts small files and merges them with all earlier ones. */
    private void compact(Commands nodes, Sales sales) throws IOException, SQLException, InterruptedException {
        List<Path> registered = new ArrayList<>();
        long sum = 0;
        int number = 0;
        int killed = 0;
        int back = 0;
        String away = "";
        say("DuckDB sums all rows on each node, while small files are put and merged:");
        say("  fr put 1.parquet 2.parquet 3.parquet sales/ --dir n1");
        say("  fr change --put merged.parquet=sales/merged.parquet --rm sales/1.parquet --rm ... --dir n1");
        for (int i = 1; i <= compactions; i++) {
            if (killed < kills && away.isEmpty() && i >= (long) (killed + 1) * compactions / (kills + 1)) {
                away = NODES.get((killed + 2) % NODES.size());
                nodes.kill(away);
                killed++;
                back = i + AWAY;
            } else if (!away.isEmpty() && i >= back) {
                nodes.startAmong(NODES, away, TLS);
                // The next command may go to this node.
                nodes.awaitWell(away);
                away = "";
            }
            String gone = away;
            String id = NODES.stream()
                    .filter(each -> !each.equals(gone))
                    .findFirst()
                    .orElseThrow();
            List<String> put = new ArrayList<>(List.of("put"));
            for (int j = 0; j < FILES_AT_ONCE; j++) {
                Path file = sales.write(++number);
                sum += Sales.sum(number);
                registered.add(file);
                put.add(file.toString());
            }
            put.add("sales/");
            // Adds the new sum first, because some nodes publish the new files before the command ends.
            rightSums.add(sum);
            nodes.on(id, put.toArray(String[]::new)).succeeds();
            if (i == 1) {
                watched.forEach(node -> {
                    node.view().start();
                    node.listing().start();
                });
            }
            Path merged = sales.merge(registered, "merged-" + i + ".parquet");
            List<String> change =
                    new ArrayList<>(List.of("change", "--put", merged + "=sales/" + merged.getFileName()));
            for (Path file : registered) {
                change.addAll(List.of("--rm", "sales/" + file.getFileName()));
            }
            nodes.on(id, change.toArray(String[]::new)).succeeds();
            registered.clear();
            registered.add(merged);
            progress(i, away);
        }
        if (!away.isEmpty()) {
            nodes.startAmong(NODES, away, TLS);
        }
    }

    private void progress(int done, String away) {
        if (hasTerminal && done > 1) {
            out.print("\033[" + NODES.size() + "A");
        }
        if (hasTerminal || done == compactions || done % 50 == 0) {
            for (Watched node : watched) {
                out.printf(
                        "  %s  %3d compactions  %,7d queries  %d wrong  %-6s%n",
                        node.id(),
                        done,
                        node.view().queries(),
                        node.view().wrong(),
                        node.id().equals(away) ? "killed" : "");
            }
        }
    }

    private boolean summary(Commands nodes) throws IOException, InterruptedException {
        nodes.awaitWell(NODES.get(0));
        for (String id : NODES) {
            nodes.on(id, "verify").succeeds();
        }
        long queries = sum(node -> node.view().queries());
        long wrong = sum(node -> node.view().wrong());
        say("Every file is whole on every node: fr verify --dir n1");
        say(String.format(
                "%d compactions, %d nodes killed. Over views: %,d queries, %d wrong. Over plain directories: %,d queries, %d wrong.",
                compactions,
                kills,
                queries,
                wrong,
                sum(node -> node.listing().queries()),
                sum(node -> node.listing().wrong())));
        return wrong == 0 && queries > 0;
    }

    private long sum(ToLongFunction<Watched> number) {
        return watched.stream().mapToLong(number).sum();
    }

    private void say(String sentence) {
        out.printf("%3d s  %s%n", TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - begun), sentence);
    }
}
