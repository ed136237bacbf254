package io.filereplication.manifest;

import io.filereplication.cluster.ManifestMember;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.time.ThreadScheduler;
import io.filereplication.write.Writer;
import io.filereplication.write.WriterSettings;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;

/** The base of tests with a cluster of {@link ManifestMember}s. */
abstract class ManifestClusterFixture {
    static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path directory;

    final ThreadScheduler scheduler = new ThreadScheduler("manifest-it", 4);
    TestCluster cluster;

    @AfterEach
    void stopCluster() {
        cluster.close();
        scheduler.close();
    }

    /** The member after this one, in a ring of the first three. */
    Member next(Member member) {
        return cluster.member((cluster.members().indexOf(member) + 1) % 3 + 1);
    }

    ManifestStateMachine stateMachine(Member member) {
        return ((ManifestMember) member).stateMachine(cluster.id());
    }

    Manifest manifest(Member member) {
        return stateMachine(member).manifest();
    }

    Writer writer(Member member) {
        return ((ManifestMember) member).writer(cluster.group(), scheduler, WriterSettings.defaults());
    }
}
