package io.filereplication.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.cli.Said;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.DeletedFileProto;
import io.filereplication.node.control.proto.ControlProtocol.DeletedFilesProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.FindingProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The choice among kept versions, with a fake node whose deletes lie further back than a test can wait. */
@Timeout(120)
class KeptRestoreTest {
    private static final List<ReplyProto> TWO_EVENTS =
            List.of(deleted("d/compacted", Duration.ofHours(20)), deleted("d/mistake", Duration.ZERO));

    @TempDir
    Path directory;

    private static ReplyProto deleted(String path, Duration ago) {
        Lsn lsn = new Lsn(5, 0);
        FileEntry entry = new FileEntry(
                FilePath.of(path), Sha256.OF_EMPTY, 0, NodeId.of("n1"), Instant.EPOCH, Attributes.NONE, lsn, lsn);
        DeletedFileProto.Builder file = DeletedFileProto.newBuilder()
                .setEntry(ManifestCodec.message(entry))
                .setAtMillis(Instant.now().minus(ago).toEpochMilli());
        return ReplyProto.newBuilder()
                .setDeleted(DeletedFilesProto.newBuilder().addFiles(file))
                .build();
    }

    private Said plan(List<ReplyProto> replies, String... arguments) throws Exception {
        Path socket = directory.resolve("socket");
        List<String> command = new ArrayList<>(List.of("restore", "--dry-run", "--socket", socket.toString()));
        command.addAll(List.of(arguments));
        FutureTask<Said> said = new FutureTask<>(() -> Said.run("", command));
        try (ServerSocketChannel server = ControlSocket.listen(socket)) {
            new Thread(said).start();
            try (MessageChannel channel = new MessageChannel(server.accept())) {
                channel.greet();
                channel.receive();
                for (ReplyProto reply : replies) {
                    channel.send(reply);
                }
                channel.send(ReplyProto.newBuilder()
                        .setDone(DoneProto.getDefaultInstance())
                        .build());
                return said.get();
            }
        }
    }

    @Test
    void deletesThatAreFarApartAreNotUndoneTogether() throws Exception {
        Said said = plan(TWO_EVENTS, "d/");

        assertThat(said.code()).isEqualTo(ExitCode.REFUSED.number());
        assertThat(said.err()).contains("--since");
    }

    @Test
    void sinceLeavesOutEarlierDeletes() throws Exception {
        assertThat(plan(TWO_EVENTS, "d/", "--since", "10h").succeeds().out().lines())
                .containsExactly("d/mistake would be restored");
    }

    @Test
    void noOlderVersionIsTakenWhileTheLastOneStillHasItsPath() throws Exception {
        ReplyProto outdated = ReplyProto.newBuilder()
                .setFinding(FindingProto.newBuilder().setPath(ByteString.copyFromUtf8("a")))
                .build();

        Said said = plan(List.of(outdated, deleted("a", Duration.ofHours(1))), "a", "--replace");

        assertThat(said.code()).isEqualTo(ExitCode.NOT_FOUND.number());
        assertThat(said.out()).isEmpty();
        assertThat(said.err()).contains("has not finished its last change");
    }
}
