package io.filereplication.cli.read;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.Said;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.ContentProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.EntriesProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.io.IOException;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Reads from a fake node that has the empty file {@code a}, and whose waits for a quorum can fail or hang. */
@Timeout(120)
final class CurrentReadsTest {
    private final AtomicInteger failingWaits = new AtomicInteger();
    private final AtomicLong waitOfGetMillis = new AtomicLong(-1);
    private volatile boolean hangs;
    private FileEntry entry;
    private Path socket;
    private ServerSocketChannel server;

    @BeforeEach
    void listen(@TempDir Path directory) throws Exception {
        Path empty = Files.createFile(directory.resolve("a"));
        entry = new InMemoryFileReplication().put(FilePath.of("a"), empty, Attributes.NONE);
        socket = directory.resolve("socket");
        server = ControlSocket.listen(socket);
        new Thread(this::serve).start();
    }

    @AfterEach
    void close() throws IOException {
        server.close();
    }

    private void serve() {
        while (server.isOpen()) {
            try (MessageChannel channel = new MessageChannel(server.accept())) {
                channel.greet();
                for (ByteString request = channel.receive(); request != null; request = channel.receive()) {
                    reply(RequestProto.parseFrom(request), channel);
                }
            } catch (IOException e) {
                // The command or the test has ended.
            }
        }
    }

    private void reply(RequestProto request, MessageChannel channel) throws IOException {
        if (request.hasInventory() && hangs) {
            return;
        }
        if (request.hasInventory() && failingWaits.getAndDecrement() > 0) {
            channel.send(ControlSocket.failure(ExitCode.FAILED, "There is no leader", ""));
            return;
        }
        if (request.getList().getPath().toStringUtf8().equals("a")) {
            channel.send(ReplyProto.newBuilder()
                    .setEntries(EntriesProto.newBuilder().addEntries(ManifestCodec.message(entry)))
                    .build());
        }
        if (request.hasGet()) {
            waitOfGetMillis.set(request.getGet().getWaitMillis());
            ByteString sha256 = ByteString.copyFrom(entry.sha256().toBytes());
            channel.send(ReplyProto.newBuilder()
                    .setContent(ContentProto.newBuilder().setSha256(sha256))
                    .build());
        }
        channel.send(
                ReplyProto.newBuilder().setDone(DoneProto.getDefaultInstance()).build());
    }

    private Said fr(String arguments) {
        List<String> command = new ArrayList<>(List.of(arguments.split(" ")));
        command.add("--socket=" + socket);
        return Said.run("", command);
    }

    @ParameterizedTest
    @ValueSource(strings = {"get a -", "get -r a -", "ls", "stat a", "du a"})
    void aNodeThatIsNotKnownToBeCurrentIsReadOnlyWithLocal(String command) {
        failingWaits.set(Integer.MAX_VALUE);

        Said said = fr(command);

        assertThat(said.code()).isEqualTo(ExitCode.FAILED.number());
        assertThat(said.out()).isEmpty();
        assertThat(said.err()).contains("There is no leader", "--local");
        fr(command + " --local").succeeds();
    }

    @Test
    void aLongerWaitOutlastsTheTimeoutOfTheNode() {
        failingWaits.set(1);

        fr("get a - --wait 10m").succeeds();

        assertThat(failingWaits).hasNegativeValue();
        assertThat(waitOfGetMillis).hasValueBetween(1, 599_999);
    }

    @Test
    void onlyACurrentGetOfARegisteredFileWaitsForItsBytesByDefault() {
        fr("get a -").succeeds();
        assertThat(waitOfGetMillis).hasValue(30_000);

        for (String command : List.of("get a - --local", "get a - --wait 0", "get unregistered -")) {
            fr(command);
            assertThat(waitOfGetMillis.getAndSet(-1)).as(command).isZero();
        }
    }

    @Test
    @Tag("long")
    void aWaitWithoutAReplyNamesLocalAndEnds() {
        hangs = true;

        Said said = fr("ls");

        assertThat(said.code()).isEqualTo(ExitCode.FAILED.number());
        assertThat(said.err().lines()).hasSize(2).allMatch(line -> line.contains("--local"));
    }
}
