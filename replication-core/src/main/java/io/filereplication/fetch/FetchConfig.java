package io.filereplication.fetch;

import java.time.Duration;

/**
 * The timeouts of a fetch.
 *
 * @param connectTimeout timeout for opening a connection
 * @param acknowledgementTimeout timeout for the first message of a response, including the time to connect
 * @param silenceLimit idle timeout for each further message, which {@link SilenceLimit} extends on a slow link. A slow
 *     peer sends a {@code wait} keep-alive every second
 * @param progressTimeout timeout for new bytes, even if the peer keeps sending {@code wait}. Time spent on this node's
 *     disk does not count
 * @param sessionAge the age at which a session is renewed
 */
public record FetchConfig(
        Duration connectTimeout,
        Duration acknowledgementTimeout,
        Duration silenceLimit,
        Duration progressTimeout,
        Duration sessionAge) {
    public FetchConfig {
        positive("connectTimeout", connectTimeout);
        positive("acknowledgementTimeout", acknowledgementTimeout);
        positive("sessionAge", sessionAge);
        if (silenceLimit.compareTo(Duration.ofSeconds(2)) < 0) {
            throw new IllegalArgumentException("silenceLimit is " + silenceLimit
                    + ", it must be at least 2 s, because a waiting peer sends a message every second");
        }
        if (progressTimeout.compareTo(silenceLimit) < 0) {
            throw new IllegalArgumentException(
                    "progressTimeout is " + progressTimeout + ", which is shorter than silenceLimit, " + silenceLimit);
        }
    }

    /**
     * Returns the defaults: 10 s to connect, 15 s for the acknowledgement, 3 s of silence, 60 s without progress, and a
     * session age of 10 min.
     */
    public static FetchConfig defaults() {
        return new FetchConfig(
                Duration.ofSeconds(10),
                Duration.ofSeconds(15),
                Duration.ofSeconds(3),
                Duration.ofSeconds(60),
                Duration.ofMinutes(10));
    }

    private static void positive(String name, Duration value) {
        if (value.isZero() || value.isNegative()) {
            throw new IllegalArgumentException(name + " is " + value + ", it must be positive");
        }
    }
}
