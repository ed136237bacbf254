package io.filereplication.s3;

import io.filereplication.s3.S3Exception.Code;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;

/**
 * Lets the running requests finish when an endpoint closes. A request counts only after its signature is verified, so a
 * client without a key cannot delay the stop. Thread-safe.
 */
final class RunningRequests {
    /** A connection runs one request at a time. */
    private final Set<Channel> running = new HashSet<>();

    private final CountDownLatch drained = new CountDownLatch(1);
    private boolean isStopping;

    synchronized void begin(Channel channel) throws S3Exception {
        if (isStopping) {
            throw Code.SERVICE_UNAVAILABLE.because("This node is stopping: retry, or use another node");
        }
        running.add(channel);
    }

    /** Records that {@code channel} has sent its reply, or is closed. */
    synchronized void end(Channel channel) {
        running.remove(channel);
        if (isStopping && running.isEmpty()) {
            drained.countDown();
        }
    }

    /** Rejects new requests, and waits at most {@code timeout} for the running ones. An interrupt ends the wait. */
    void drain(Duration timeout) {
        synchronized (this) {
            isStopping = true;
            if (running.isEmpty()) {
                return;
            }
        }
        try {
            drained.await(timeout.toNanos(), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
