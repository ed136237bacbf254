package io.filereplication.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cli.Said;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.MemberProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto.CommandCase;
import io.filereplication.status.proto.StatusProtocol.NodeStatusProto;
import io.filereplication.status.proto.StatusProtocol.ProcessProto;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A fake node whose status has no trash, as in the releases that accept the manifest for all files or none. */
@Timeout(120)
final class OldNodeTest {
    private static final MemberProto STATUS = MemberProto.newBuilder()
            .setId("n1")
            .setStatus(NodeStatusProto.newBuilder()
                    .setId("n1")
                    .setProcess(ProcessProto.newBuilder().setVersion("0.3.0"))
                    .build()
                    .toByteString())
            .build();

    @ParameterizedTest
    @ValueSource(strings = {"verify --accept d/", "status"})
    void theCommandRefusesBeforeItChangesAnything(String arguments, @TempDir Path directory) throws Exception {
        Path socket = directory.resolve("socket");
        List<String> command = new ArrayList<>(List.of(arguments.split(" ")));
        command.addAll(List.of("--socket", socket.toString()));
        FutureTask<List<CommandCase>> requests;
        Said said;
        try (ServerSocketChannel server = ControlSocket.listen(socket)) {
            requests = new FutureTask<>(() -> serve(server));
            new Thread(requests).start();
            said = Said.run("", command);
        }

        assertThat(requests.get()).containsExactly(CommandCase.STATUS);
        assertThat(said.code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(said.err()).contains("The release of n1 is too old", "upgrade that node");
    }

    private static List<CommandCase> serve(ServerSocketChannel server) throws IOException {
        List<CommandCase> requests = new ArrayList<>();
        while (true) {
            try (MessageChannel channel = new MessageChannel(server.accept())) {
                channel.greet();
                for (ByteString request = channel.receive(); request != null; request = channel.receive()) {
                    requests.add(RequestProto.parseFrom(request).getCommandCase());
                    channel.send(ReplyProto.newBuilder().setMember(STATUS).build());
                    channel.send(ReplyProto.newBuilder()
                            .setDone(DoneProto.getDefaultInstance())
                            .build());
                }
            } catch (ClosedChannelException e) {
                return requests;
            }
        }
    }
}
