package io.filereplication.benchmark;

import io.filereplication.cluster.ManifestMember;
import io.filereplication.cluster.TestCluster;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.Outcome;
import io.filereplication.time.ThreadScheduler;
import io.filereplication.write.ChangeResult;
import io.filereplication.write.Writer;
import io.filereplication.write.WriterSettings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;

/**
 * Measures registrations through Raft. Three nodes in this process have a durable log. One writer submits single
 * registrations as fast as its limits allow.
 */
final class Registrations implements AutoCloseable {
    private static final long SNAPSHOT_EVERY = 100_000;

    private final TestCluster cluster;
    private final ThreadScheduler scheduler = new ThreadScheduler("benchmark-client", 2);
    private final Writer writer;
    private long next;

    Registrations(Path directory) throws IOException {
        RaftProperties properties = TestCluster.propertiesWithSnapshots(SNAPSHOT_EVERY);
        // Log segments as in production. The default here has small segments for tests.
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("32MB"));
        RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf("4MB"));
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(1_500, TimeUnit.MILLISECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(3_000, TimeUnit.MILLISECONDS));
        cluster = new TestCluster(directory, 3, properties, ManifestMember.kind(ManifestMember::plain));
        cluster.start();
        writer = ((ManifestMember) cluster.leader()).writer(cluster.group(), scheduler, WriterSettings.defaults());
    }

    /** Registers {@code count} new files. Returns the number of completed registrations per second. */
    double perSecond(int count) throws Exception {
        // Creates the changes before the measurement.
        List<Change> changes = new ArrayList<>(count);
        for (int i = 0; i < count; i++) {
            changes.add(ManifestEntries.register(next++));
        }
        List<CompletableFuture<ChangeResult>> replies = new ArrayList<>(count);
        long began = System.nanoTime();
        for (Change change : changes) {
            replies.add(writer.submit(change, false, () -> false).response());
        }
        for (CompletableFuture<ChangeResult> reply : replies) {
            ChangeResult result = reply.get(60, TimeUnit.SECONDS);
            if (result.outcome() != Outcome.DONE) {
                throw new IllegalStateException("A registration was answered " + result);
            }
        }
        return count / ((System.nanoTime() - began) / 1e9);
    }

    @Override
    public void close() throws Exception {
        cluster.close();
        scheduler.close();
    }
}
