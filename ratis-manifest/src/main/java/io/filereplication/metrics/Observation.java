package io.filereplication.metrics;

import java.util.List;
import java.util.Map;
import java.util.function.ToLongFunction;

/**
 * A current reading and one from about a minute ago.
 *
 * @param before the earlier reading; the same as {@code now} if there is none
 * @param seconds time between the two readings
 * @param s3Requests the requests of the S3 endpoint, by operation and status
 */
public record Observation(Reading now, Reading before, double seconds, Map<List<String>, Number> s3Requests) {
    /** Returns the growth of {@code counted} per second. */
    double perSecond(ToLongFunction<Reading> counted) {
        return seconds <= 0 ? 0 : (counted.applyAsLong(now) - counted.applyAsLong(before)) / seconds;
    }
}
