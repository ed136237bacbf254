package io.filereplication.plugin;

import static org.awaitility.Awaitility.await;

import java.time.Duration;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.server.DivisionInfo;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Holds a node between the close of its plugin and that of its server, as a slow disk does. */
@Tag("slow")
@Timeout(180)
class ClosingFollowerTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    /** More than twice the longest election timeout of {@link EmbeddedMember#properties}. */
    private static final Duration ELECTIONS = Duration.ofSeconds(5);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final EmbeddedMember leading = cluster.member("n1").with(peer -> peer.setPriority(1));
    private final EmbeddedMember stopping = cluster.member("n2");
    private final RaftGroup group = cluster.group(leading, stopping);

    /** As a leader, it would commit entries that its last record of the log's position lacks. */
    @Test
    void aFollowerThatNoLongerRepliesDoesNotCampaign() throws Exception {
        FileReplicationNode leader = cluster.start(leading.nodeBuilder(group).setProperties(leading.properties()));
        FileReplicationNode follower = cluster.start(stopping.nodeBuilder(group).setProperties(stopping.properties()));
        cluster.putNow(leader, "a");
        await().atMost(TIMEOUT).until(() -> leader.group().isLeader());
        DivisionInfo role = follower.server().getDivision(cluster.id()).getInfo();

        follower.plugin().closeBeforeServer();
        cluster.stop(leading);

        Duration undisturbed = timeIn(role).plus(ELECTIONS);
        await("the end of the campaigns")
                .atMost(TIMEOUT)
                .until(() -> timeIn(role).compareTo(undisturbed) > 0);
    }

    /** Each failed campaign resets this time. A paused server becomes a candidate once, and requests no votes. */
    private static Duration timeIn(DivisionInfo role) {
        return Duration.ofMillis(role.getRoleInfoProto().getRoleElapsedTimeMs());
    }
}
