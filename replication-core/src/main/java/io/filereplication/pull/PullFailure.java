package io.filereplication.pull;

import io.filereplication.FileVersion;
import java.time.Duration;

/**
 * A missing file whose last attempt failed.
 *
 * @param version the missing version
 * @param attempts attempts that counted. Busy peers, peers that are behind and a full disk do not count
 * @param lastReason why the last try failed, for operators
 * @param untilNextTry zero if the file is being tried now or waits for a worker
 */
public record PullFailure(FileVersion version, int attempts, String lastReason, Duration untilNextTry) {}
