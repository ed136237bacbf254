package io.filereplication.node.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.Offer;
import io.filereplication.node.control.proto.ControlProtocol.ChangeProto;
import io.filereplication.node.control.proto.ControlProtocol.PutProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Tag("slow")
@Timeout(value = 3, unit = TimeUnit.MINUTES)
class ChangeProgressTest {
    private static final int SIZE = 4 << 20;

    @AutoClose
    private final LocalCluster cluster = new LocalCluster();

    @Test
    void aPutReportsTheBytesThatAnotherMemberHasReceived() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        EmbeddedMember n2 = cluster.member("n2");
        RaftGroup group = cluster.group(n1, n2);
        FileReplicationNode writer = cluster.start(n1.nodeBuilder(group));
        FileReplicationNode holder = cluster.start(n2.nodeBuilder(group));
        cluster.put(writer.group(), "first");
        Path control = cluster.directory().resolve("control");
        assertThat(writer.group().openControlSocket(control)).isTrue();
        Path source = Files.write(cluster.directory().resolve("large"), new byte[SIZE]);
        ChangeProto.Builder change =
                ChangeProto.newBuilder().addPuts(PutProto.newBuilder().setPath(ByteString.copyFromUtf8("large")));
        // The holder stops after its first chunk, until the command has seen that chunk.
        holder.limitIncoming(OptionalLong.of(1_000), OptionalLong.empty());

        List<Long> reported = new ArrayList<>();
        try (ControlClient client = ControlClient.connect(control.resolve(ControlSocket.DEFAULT_NAME))) {
            client.begin(RequestProto.newBuilder().setChange(change).build());
            client.offer(Offer.of(source));
            assertThat(client.awaitCopied(reply -> {})).isTrue();
            var _ = client.finish(reply -> {
                if (reply.getProgress().getTask().equals("replicating")) {
                    assertThat(reply.getProgress().getTotal()).isEqualTo(SIZE);
                    reported.add(reply.getProgress().getDone());
                    holder.limitIncoming(OptionalLong.empty(), OptionalLong.empty());
                }
            });
        }

        assertThat(reported).hasSizeGreaterThan(1).endsWith((long) SIZE);
    }
}
