package io.filereplication.plugin;

import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.pull.PullNumber;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.util.NetUtils.StaticResolution;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** The name of a member leads to another node for a while. Ratis's table of names stands in for the name server. */
@Tag("slow")
@Timeout(180)
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs 127.0.0.2")
class MovedNameTest {
    private static final String HOST = "moved-member.invalid";
    /** Shorter than the minute for which a peer rests. */
    private static final Duration TIMEOUT = Duration.ofSeconds(40);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster();

    @Test
    void aMemberThatFailedAuthenticationIsTriedAgainWhenItsNameMoves() throws Exception {
        // A listener, because a voter would fetch the file for a hold request, which ignores the rest.
        EmbeddedMember n1 = cluster.member("n1").asListener();
        EmbeddedMember n2 = cluster.member("n2").with(peer -> peer.setDataStreamAddress(HOST + ":" + n1.dataPort()));
        RaftGroup group = cluster.group(n1, n2);
        StaticResolution.put(HOST, "127.0.0.1");
        ReplicatedGroup writer = start(n2, group, "127.0.0.2");
        ReplicatedGroup reader = start(n1, group, "127.0.0.1");
        await().atMost(TIMEOUT).until(writer::fullyCaughtUp);
        writer.files().put(FilePath.of("a"), cluster.source("a".repeat(2 << 20)), Attributes.NONE);
        await().atMost(TIMEOUT).until(() -> reader.pullStats().get(PullNumber.AUTH_FAILURE) > 0);

        StaticResolution.put(HOST, "127.0.0.2");

        await().atMost(TIMEOUT).until(() -> Files.exists(n1.files().resolve("a")));
    }

    private ReplicatedGroup start(EmbeddedMember member, RaftGroup group, String dataHost) throws IOException {
        RaftProperties properties = member.properties();
        NettyConfigKeys.DataStream.setHost(properties, dataHost);
        return cluster.start(member.builder(group).setProperties(properties)).group(cluster.id());
    }
}
