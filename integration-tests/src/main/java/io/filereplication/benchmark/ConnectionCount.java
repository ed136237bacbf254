package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Counts the TCP connections that are opened in this network namespace from now on, and among them those to given
 * ports. The kernel has no counter for each port, but it lists a closed connection for another minute. Needs Linux.
 */
final class ConnectionCount {
    /** Reading the list takes milliseconds, which the measured servers need. */
    private static final Duration SAMPLE_INTERVAL = Duration.ofSeconds(10);
    /** Outside a namespace of its own, other programs may connect all the time. */
    private static final int MAX_READINGS = 10;

    private final Set<Integer> ports;
    private final Set<String> earlier;
    private final long earlierAttempts;
    private final Set<String> seen = new HashSet<>();
    private long sampledNanos = System.nanoTime();

    /** {@code others} includes each attempt that was rejected, even one to the given ports. */
    record Counts(long toPorts, long others) {}

    ConnectionCount(Set<Integer> ports) throws IOException {
        this.ports = ports;
        earlier = listed();
        earlierAttempts = attempts();
    }

    /** Call this at least twice a minute. */
    void sample() throws IOException {
        if (System.nanoTime() - sampledNanos >= SAMPLE_INTERVAL.toNanos()) {
            sampledNanos = System.nanoTime();
            seen.addAll(listed());
        }
    }

    Counts get() throws IOException {
        long attempts;
        int readings = 0;
        do { // A connection between the two readings would be counted as the wrong kind.
            attempts = attempts();
            seen.addAll(listed());
        } while (attempts != attempts() && ++readings < MAX_READINGS);
        seen.removeAll(earlier);
        return new Counts(seen.size(), attempts - earlierAttempts - seen.size());
    }

    /** Returns both addresses of each socket whose remote port is one of the given ones. */
    private Set<String> listed() throws IOException {
        Set<String> sockets = new HashSet<>();
        for (Path table : List.of(Path.of("/proc/self/net/tcp"), Path.of("/proc/self/net/tcp6"))) {
            List<String> lines = Files.exists(table) ? Files.readAllLines(table) : List.of();
            // For example "3: 0100007F:A1B2 0100007F:1F40 06 ...", after a line of headings.
            lines.stream()
                    .skip(1)
                    .map(line -> line.strip().split(" +", -1))
                    .filter(words -> ports.contains(Integer.parseInt(words[2].split(":", -1)[1], 16)))
                    .forEach(words -> sockets.add(words[1] + " " + words[2]));
        }
        return sockets;
    }

    /** Returns the attempts to connect since this network namespace was created. */
    static long attempts() throws IOException {
        List<List<String>> tcp = Files.readAllLines(Path.of("/proc/self/net/snmp")).stream()
                .filter(line -> line.startsWith("Tcp:"))
                .map(line -> List.of(line.split(" ", -1)))
                .toList();
        return Long.parseLong(tcp.get(1).get(tcp.get(0).indexOf("ActiveOpens")));
    }
}
