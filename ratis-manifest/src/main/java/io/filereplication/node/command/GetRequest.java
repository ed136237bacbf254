package io.filereplication.node.command;

import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.node.command.Conversation.DisconnectedException;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.ContentProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.GetProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.time.Deadline;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Map;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/** Sends the verified bytes of a file. Waits if this node must fetch the file first. */
final class GetRequest {
    private static final Duration POLL = Duration.ofMillis(100);

    private final FileReplicationNode node;

    GetRequest(FileReplicationNode node) {
        this.node = node;
    }

    DoneProto execute(GetProto request, Conversation conversation)
            throws IOException, StorageException, DisconnectedException, InterruptedException {
        FilePath path = FilePath.ofUtf8(request.getPath().toByteArray());
        try (OpenFile file =
                open(path, conversation.deadline(Duration.ofMillis(request.getWaitMillis())), conversation)) {
            conversation.reply(ReplyProto.newBuilder()
                    .setContent(ContentProto.newBuilder()
                            .setSizeBytes(file.sizeBytes())
                            .setSha256(ByteString.copyFrom(HexFormat.of()
                                    .parseHex(file.digests().whole().hex()))))
                    .build());
            send(file, conversation);
        }
        return Conversation.done(ExitCode.OK, Map.of());
    }

    private OpenFile open(FilePath path, Deadline deadline, Conversation conversation)
            throws IOException, StorageException, DisconnectedException, InterruptedException {
        while (true) {
            try {
                return node.files().open(path);
            } catch (FileNotLocalException | FileNotRegisteredException e) {
                if (deadline.isOver()) {
                    throw e;
                }
            }
            conversation.progress("waiting for " + path, 0, 0, true);
            conversation.pause(POLL);
        }
    }

    private static void send(OpenFile file, Conversation conversation)
            throws StorageException, DisconnectedException, EOFException {
        ByteBuffer buffer = ByteBuffer.allocate(MessageChannel.DATA_BYTES);
        long position = 0;
        while (position < file.sizeBytes()) {
            int read = file.read(buffer.clear(), position);
            if (read <= 0) {
                throw new EOFException(
                        file.path() + " is truncated on this node's disk: run 'verify' to pull it again");
            }
            conversation.data(ByteString.copyFrom(buffer.flip()));
            position += read;
        }
    }
}
