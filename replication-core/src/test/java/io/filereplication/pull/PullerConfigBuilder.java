package io.filereplication.pull;

import io.filereplication.NodeId;
import io.filereplication.ReplicationFilter;
import java.time.Duration;

/** Builds the settings of a puller in a test. {@code ReplicationSettingsTest} checks that the defaults are those of a real node. */
public final class PullerConfigBuilder {
    private static final PullerConfig DEFAULTS = new PullerConfig(
            NodeId.of("self"),
            null,
            PullTimings.NONE,
            ReplicationFilter.ALL,
            4,
            true,
            Duration.ofMinutes(10),
            Duration.ofDays(7),
            20 << 20);

    private NodeId selfNodeId = DEFAULTS.selfNodeId();
    private PullTimings timings = DEFAULTS.timings();
    private ReplicationFilter filter = DEFAULTS.filter();
    private int workers = DEFAULTS.workers();
    private boolean unavailableBlocksReadiness = DEFAULTS.unavailableBlocksReadiness();
    private Duration catchUpInterval = DEFAULTS.catchUpInterval();
    private Duration scrubInterval = DEFAULTS.scrubInterval();
    private long scrubBytesPerSecond = DEFAULTS.scrubBytesPerSecond();
    private int queueSize = DEFAULTS.queueSize();
    private int waitingSize = DEFAULTS.waitingSize();
    private int attempts = DEFAULTS.attempts();
    private Duration initialBackoff = DEFAULTS.initialBackoff();
    private Duration maxBackoff = DEFAULTS.maxBackoff();
    private Duration maxFailedBackoff = DEFAULTS.maxFailedBackoff();
    private double catchUpHighWater = DEFAULTS.catchUpHighWater();

    public PullerConfigBuilder selfNodeId(NodeId value) {
        selfNodeId = value;
        return this;
    }

    public PullerConfigBuilder timings(PullTimings value) {
        timings = value;
        return this;
    }

    public PullerConfigBuilder filter(ReplicationFilter value) {
        filter = value;
        return this;
    }

    public PullerConfigBuilder workers(int value) {
        workers = value;
        return this;
    }

    public PullerConfigBuilder unavailableBlocksReadiness(boolean value) {
        unavailableBlocksReadiness = value;
        return this;
    }

    public PullerConfigBuilder catchUpInterval(Duration value) {
        catchUpInterval = value;
        return this;
    }

    public PullerConfigBuilder scrubInterval(Duration value) {
        scrubInterval = value;
        return this;
    }

    public PullerConfigBuilder scrubBytesPerSecond(long value) {
        scrubBytesPerSecond = value;
        return this;
    }

    public PullerConfigBuilder queueSize(int value) {
        queueSize = value;
        return this;
    }

    public PullerConfigBuilder waitingSize(int value) {
        waitingSize = value;
        return this;
    }

    public PullerConfigBuilder attempts(int value) {
        attempts = value;
        return this;
    }

    public PullerConfigBuilder initialBackoff(Duration value) {
        initialBackoff = value;
        return this;
    }

    public PullerConfigBuilder maxBackoff(Duration value) {
        maxBackoff = value;
        return this;
    }

    public PullerConfigBuilder maxFailedBackoff(Duration value) {
        maxFailedBackoff = value;
        return this;
    }

    public PullerConfigBuilder catchUpHighWater(double value) {
        catchUpHighWater = value;
        return this;
    }

    public PullerConfig build() {
        return new PullerConfig(
                selfNodeId,
                null,
                timings,
                filter,
                workers,
                unavailableBlocksReadiness,
                catchUpInterval,
                scrubInterval,
                scrubBytesPerSecond,
                queueSize,
                waitingSize,
                attempts,
                initialBackoff,
                maxBackoff,
                maxFailedBackoff,
                catchUpHighWater);
    }
}
