package io.filereplication.metrics;

/**
 * Counters of this node's proposals to the group. A proposal is a log entry with the operations of many callers.
 *
 * @param proposals log entries sent to the leader, including retries
 * @param failures proposals that were rejected or got no reply
 * @param inFlight proposals that wait for a reply
 * @param latency time from sending to the reply, including failures
 */
public record ClientNumbers(long proposals, long failures, long inFlight, DurationCounts latency) {}
