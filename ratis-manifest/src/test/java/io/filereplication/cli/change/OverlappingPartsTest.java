package io.filereplication.cli.change;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FilePath;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.UploadProto;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.channels.ServerSocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;

/** The node copies the files of a part while it commits the part before. The test plays the node. */
@Timeout(60)
class OverlappingPartsTest {
    private static final int PART_FILES = 1_000;
    private static final ReplyProto DONE =
            ReplyProto.newBuilder().setDone(DoneProto.getDefaultInstance()).build();

    @TempDir
    Path directory;

    private ServerSocketChannel server;
    private FutureTask<Integer> result;

    @BeforeEach
    void putElevenParts() throws Exception {
        String source =
                Files.writeString(directory.resolve("source"), "x").toRealPath().toString();
        Path socket = directory.resolve("socket");
        server = ControlSocket.listen(socket);
        PrintStream nowhere = new PrintStream(OutputStream.nullOutputStream(), true, StandardCharsets.UTF_8);
        ControlCommand command =
                new ControlCommand(new Streams(InputStream.nullInputStream(), nowhere, nowhere, false)) {
                    @Override
                    public Integer call() throws Exception {
                        try (ChangeSplitter splitter = ChangeSplitter.inGivenOrder()) {
                            for (int i = 0; i < 11 * PART_FILES; i++) {
                                FilePath path = FilePath.of("f" + i);
                                splitter.add(ChangeStep.put(ChangeStep.Kind.PUT_FOUND, source, 1, path, Map.of())
                                        .expecting(path, null));
                            }
                            return new Commit().runAll(splitter, this);
                        }
                    }
                };
        CommandLine.populateCommand(command.node, "--socket", socket.toString());
        result = new FutureTask<>(command);
        new Thread(result).start();
    }

    @AfterEach
    void close() throws IOException {
        result.cancel(true);
        server.close();
    }

    /** Accepts the request of the part with this number, and copies its first files. */
    private MessageChannel accept(int part, int files) throws IOException {
        MessageChannel command = new MessageChannel(server.accept());
        command.greet();
        assertThat(RequestProto.parseFrom(command.receive())
                        .getChange()
                        .getPuts(0)
                        .getPath()
                        .toStringUtf8())
                .isEqualTo("f" + part * PART_FILES);
        copy(command, files);
        return command;
    }

    private static void copy(MessageChannel command, int files) throws IOException {
        for (int i = 0; i < files; i++) {
            assertThat(UploadProto.parseFrom(command.receive()).hasOffer()).isTrue();
            command.send(ReplyProto.newBuilder().setCopied(true).build());
        }
    }

    private static void reject(MessageChannel command, String why) throws IOException {
        try (command) {
            command.send(ControlSocket.failure(ExitCode.REFUSED, why, ""));
        }
    }

    @Test
    void aPartGetsItsLastFileOnlyIfThePartBeforeHasSucceeded() throws Exception {
        try (MessageChannel first = accept(0, PART_FILES);
                MessageChannel second = accept(1, PART_FILES - 1)) {
            first.send(DONE);
            copy(second, 1);
            try (MessageChannel third = accept(2, PART_FILES - 1)) {
                reject(second, "a conflict");
                assertThat(third.receive()).isNull();
            }
        }
        assertThatThrownBy(result::get).hasMessageContainingAll("1000 of 11000 files were done", "a conflict");
    }

    @Test
    void aPartThatFailsEarlyBeginsAgainInItsTurn() throws Exception {
        try (MessageChannel first = accept(0, PART_FILES)) {
            reject(accept(1, 10), "too many commands");
            first.send(DONE);
            reject(accept(1, 0), "no space");
        }
        assertThatThrownBy(result::get).hasMessageContainingAll("1000 of 11000 files were done", "no space");
    }

    @Test
    void aPartThatTheNodeHasDroppedMeanwhileBeginsAgain() throws Exception {
        try (MessageChannel first = accept(0, PART_FILES)) {
            accept(1, PART_FILES - 1).close();
            first.send(DONE);
            reject(accept(1, 0), "no space");
        }
        assertThatThrownBy(result::get).hasMessageContainingAll("1000 of 11000 files were done", "no space");
    }
}
