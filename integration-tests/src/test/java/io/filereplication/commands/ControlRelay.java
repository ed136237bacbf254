package io.filereplication.commands;

import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto.ReplyCase;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto.CommandCase;
import io.filereplication.node.control.proto.ControlProtocol.UploadProto;
import java.io.EOFException;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * Relays commands to a node's control socket, so that a test can wait for their requests. A change may put one file,
 * which the node must be able to read itself.
 */
final class ControlRelay implements AutoCloseable {
    private final ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    private final Path nodeSocket;
    private final List<CommandCase> delivered = new CopyOnWriteArrayList<>();

    ControlRelay(Path socket, Path nodeSocket) throws IOException {
        this.nodeSocket = nodeSocket;
        server.bind(UnixDomainSocketAddress.of(socket));
        acceptNext();
    }

    /** Counts the requests of this kind that were sent to the node completely, including their file. */
    int delivered(CommandCase kind) {
        return Collections.frequency(delivered, kind);
    }

    private void acceptNext() {
        new Thread(this::relayConnection, "control-relay").start();
    }

    private void relayConnection() {
        try (MessageChannel command = new MessageChannel(server.accept());
                MessageChannel node = new MessageChannel(SocketChannel.open(UnixDomainSocketAddress.of(nodeSocket)))) {
            acceptNext();
            node.greet();
            command.greet();
            while (true) {
                RequestProto request = RequestProto.parseFrom(receive(command));
                node.send(request);
                if (request.getChange().getPutsCount() > 0) {
                    node.send(UploadProto.parseFrom(receive(command)));
                    relayRepliesUpTo(ReplyCase.COPIED, node, command);
                }
                delivered.add(request.getCommandCase());
                relayRepliesUpTo(ReplyCase.DONE, node, command);
            }
        } catch (IOException closed) {
            // The command, the node or this relay has ended. Closing both connections tells the other end.
        }
    }

    private static void relayRepliesUpTo(ReplyCase last, MessageChannel node, MessageChannel command)
            throws IOException {
        ReplyProto reply;
        do {
            reply = ReplyProto.parseFrom(receive(node));
            command.send(reply);
        } while (reply.getReplyCase() != last);
    }

    private static ByteString receive(MessageChannel channel) throws IOException {
        ByteString message = channel.receive();
        if (message == null) {
            throw new EOFException();
        }
        return message;
    }

    @Override
    public void close() throws IOException {
        server.close();
    }
}
