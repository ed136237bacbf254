package example.store;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryType;
import java.sql.DriverManager;
import java.sql.Statement;

/** Runs a node of the Parquet store, and takes a measurement inside its process for each line of standard input. */
public final class SoakProbe {
    public static void main(String[] args) throws Exception {
        StoreServer.main(args);
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        try (Statement duckdb = DriverManager.getConnection("jdbc:duckdb:").createStatement()) {
            for (String request = requests.readLine(); request != null; request = requests.readLine()) {
                System.out.println(request.equals("heap") ? liveHeapBytes() : referenceNanos(duckdb));
            }
        }
        System.exit(0); // the soak has ended
    }

    private static long liveHeapBytes() {
        System.gc();
        return ManagementFactory.getMemoryPoolMXBeans().stream()
                .filter(pool -> pool.getType() == MemoryType.HEAP)
                .mapToLong(pool -> pool.getCollectionUsage().getUsed())
                .sum();
    }

    /** This query uses neither the library nor the store's database, so its time shows how busy the machine is. */
    private static long referenceNanos(Statement duckdb) throws Exception {
        long start = System.nanoTime();
        duckdb.executeQuery("SELECT range % 100, count(*), sum(range) FROM range(400000) GROUP BY ALL")
                .close();
        return System.nanoTime() - start;
    }
}
