package io.filereplication.snapshots;

import java.io.Closeable;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.util.TimeDuration;

/**
 * Writes the numbers 1, 2, 3, … to a group. Sends each number until the group has acknowledged it, and only then the
 * next one.
 */
final class NumberWriter implements Closeable {
    private final RaftClient client;
    private volatile long acknowledged;
    private volatile boolean writing;
    private volatile boolean closed;
    private Thread background;

    NumberWriter(RaftGroup group, RaftProperties properties, Parameters parameters) {
        client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties)
                .setParameters(parameters)
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(
                        30, TimeDuration.valueOf(100, TimeUnit.MILLISECONDS)))
                .build();
    }

    RaftClient client() {
        return client;
    }

    /** The last number that the group has acknowledged. */
    long acknowledged() {
        return acknowledged;
    }

    synchronized void write(int count) {
        long until = System.nanoTime() + SnapshotCluster.TIMEOUT.toNanos();
        for (int i = 0; i < count; i++) {
            long next = acknowledged + 1;
            while (!send(next)) {
                if (closed || System.nanoTime() > until) {
                    throw new IllegalStateException("The group does not acknowledge " + next);
                }
            }
            acknowledged = next;
        }
    }

    private boolean send(long number) {
        try {
            RaftClientReply reply = client.io().send(Message.valueOf("n" + number + "=" + number));
            return reply.isSuccess();
        } catch (IOException e) {
            return false; // The outcome is unknown, so the number is sent again.
        }
    }

    /** Writes on a thread of its own, until {@link #endWriting}. */
    void beginWriting(long pauseMillis) {
        writing = true;
        background = new Thread(
                () -> {
                    try {
                        while (writing) {
                            write(1);
                            TimeUnit.MILLISECONDS.sleep(pauseMillis);
                        }
                    } catch (InterruptedException e) {
                        Thread.currentThread().interrupt();
                    }
                },
                "writer");
        background.setDaemon(true);
        background.start();
    }

    void endWriting() throws InterruptedException {
        writing = false;
        if (background != null) {
            background.join(SnapshotCluster.TIMEOUT.toMillis());
            if (background.isAlive()) {
                throw new IllegalStateException("The writer waits for " + (acknowledged + 1));
            }
            background = null;
        }
    }

    @Override
    public void close() throws IOException {
        writing = false;
        closed = true;
        client.close();
    }
}
