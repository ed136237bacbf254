package io.filereplication.cli;

import io.filereplication.Sha256;
import io.filereplication.cli.console.Streams;
import io.filereplication.disk.Trees;
import io.filereplication.manifest.proto.ManifestProtocol.EntryProto;
import io.filereplication.manifest.proto.ManifestProtocol.PositionProto;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.EntriesProto;
import io.filereplication.node.control.proto.ControlProtocol.InventoryPageProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.status.proto.StatusProtocol;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * The training run for class data sharing (CDS): loads the classes that most commands need. {@code bin/fr} runs it once
 * for each JDK, and later commands start faster from the archive.
 *
 * <p>The build cannot make the archive, which fits only one build of Java. {@code -XX:+AutoCreateSharedArchive} may
 * show another process a half-written archive. The archive lies in the installation, because services often have no
 * home directory.
 */
final class ClassArchive {
    private static final EntryProto EMPTY_FILE = EntryProto.newBuilder()
            .setPath(ByteString.copyFromUtf8("a/empty"))
            .setSha256(ByteString.copyFrom(Sha256.OF_EMPTY.toBytes()))
            .setOrigin("n1")
            .setContentLsn(PositionProto.newBuilder().setIndex(1))
            .setLsn(PositionProto.newBuilder().setIndex(1))
            .build();

    private ClassArchive() {}

    public static void main(String[] args) throws CommandFailure, IOException {
        Streams streams = new Streams(InputStream.nullInputStream(), System.out, System.err, false);
        Main.commandLine(streams);
        for (Class<?> messages : List.of(ControlProtocol.class, StatusProtocol.class)) {
            var _ = messages.getDeclaredClasses();
        }
        runCommands(streams);
        Main.main(new String[] {"status", "--dir", "/dev/null"});
    }

    /** Runs commands in a temporary directory, against a stand-in for a node that has one empty file. */
    static void runCommands(Streams streams) throws CommandFailure, IOException {
        Path work = Files.createTempDirectory("fr-");
        try (ServerSocketChannel server = ControlSocket.listen(work.resolve(ControlSocket.DEFAULT_NAME))) {
            Thread.ofPlatform().daemon().start(() -> serve(server));
            Path tree = Files.createDirectory(work.resolve("tree"));
            Files.createFile(tree.resolve("empty"));
            String node = "--dir=" + work;
            String cache = "--cache=" + work;
            Main.run(streams, "ls", node);
            Main.run(streams, "sync", tree.toString(), "a/", cache, node);
            Main.run(streams, "get", "-r", "a/", tree.toString(), "--json", cache, node);
        } finally {
            Trees.delete(work);
        }
    }

    /** Each connection has its own thread, so that an open one cannot block the next command. */
    private static void serve(ServerSocketChannel server) {
        try (server) {
            while (true) {
                MessageChannel command = new MessageChannel(server.accept());
                Thread.ofPlatform().daemon().start(() -> converse(command));
            }
        } catch (IOException e) {
            // The training is over. After a failure, the closed socket ends the other commands.
        }
    }

    private static void converse(MessageChannel command) {
        try (command) {
            command.greet();
            for (ByteString request = command.receive(); request != null; request = command.receive()) {
                reply(RequestProto.parseFrom(request), command);
            }
        } catch (IOException e) {
            // The command reports the closed connection.
        }
    }

    private static void reply(RequestProto request, MessageChannel command) throws IOException {
        if (request.hasInventory()) {
            var page = InventoryPageProto.newBuilder().addEntries(EMPTY_FILE).addIsLacking(false);
            command.send(ReplyProto.newBuilder().setInventory(page).build());
        } else if (request.hasGetTree()) {
            var page = EntriesProto.newBuilder().addEntries(EMPTY_FILE);
            command.send(ReplyProto.newBuilder().setEntries(page).build());
            var _ = command.receive(); // the selection
        }
        var done = DoneProto.newBuilder().putTotals("files", 1);
        command.send(ReplyProto.newBuilder().setDone(done).build());
    }
}
