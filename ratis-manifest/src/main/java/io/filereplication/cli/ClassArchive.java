package io.filereplication.cli;

import io.filereplication.node.control.proto.ControlProtocol;
import io.filereplication.node.control.proto.ControlProtocol.MemberProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.status.proto.StatusProtocol;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;

/**
 * The training run for class data sharing (CDS): loads the classes that most commands need. {@code bin/fr} runs it once
 * for each JDK, and later commands start faster from the archive.
 */
final class ClassArchive {
    private ClassArchive() {}

    public static void main(String[] args) throws InvalidProtocolBufferException {
        PrintStream nowhere = new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8);
        Streams streams = new Streams(InputStream.nullInputStream(), nowhere, nowhere, false);
        Main.commandLine(streams);
        Main.run(streams, "status", "--dir", "/dev/null");
        ReplyProto reply = ReplyProto.newBuilder()
                .setMember(MemberProto.getDefaultInstance())
                .build();
        ReplyProto.parseFrom(reply.toByteString());
        for (Class<?> messages : List.of(ControlProtocol.class, StatusProtocol.class)) {
            nowhere.println(messages.getDeclaredClasses().length);
        }
    }
}
