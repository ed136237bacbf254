package io.filereplication.cli;

import io.filereplication.Attributes;
import io.filereplication.cli.cache.DigestCache;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.NodeOption;
import io.filereplication.cli.sync.Comparison;
import io.filereplication.cli.sync.DirectorySource;
import io.filereplication.cli.sync.Excludes;
import io.filereplication.cli.sync.SourceTree;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.proto.ControlProtocol;
import io.filereplication.node.control.proto.ControlProtocol.MemberProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.status.proto.StatusProtocol;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;

/**
 * The training run for class data sharing (CDS): loads the classes that most commands need. {@code bin/fr} runs it once
 * for each JDK, and later commands start faster from the archive.
 *
 * <p>The build cannot make the archive, which fits only one build of Java. {@code -XX:+AutoCreateSharedArchive} may
 * show another process a half-written archive. The archive lies in the installation, because services often have no
 * home directory.
 */
final class ClassArchive {
    private ClassArchive() {}

    public static void main(String[] args) throws CommandFailure, IOException {
        PrintStream nowhere = new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8);
        Streams streams = new Streams(InputStream.nullInputStream(), nowhere, nowhere, false);
        Main.commandLine(streams);
        Main.run(streams, "status", "--dir", "/dev/null");
        Path jars =
                Path.of(System.getProperty("java.class.path")).toAbsolutePath().resolveSibling(".");
        Main.run(streams, "sync", jars.toString(), "a/", "--delete", "--cache", "off", "--dir", "/dev/null");
        ReplyProto reply = ReplyProto.newBuilder()
                .setMember(MemberProto.getDefaultInstance())
                .build();
        ReplyProto.parseFrom(reply.toByteString());
        for (Class<?> messages : List.of(ControlProtocol.class, StatusProtocol.class)) {
            nowhere.println(messages.getDeclaredClasses().length);
        }
        compare(jars, streams);
    }

    /** Does the part of a sync that follows the connection to the node. Only reads. */
    private static void compare(Path directory, Streams streams) throws CommandFailure, IOException {
        try (SourceTree tree = new SourceTree(directory, "a/", new Excludes(List.of("*/")), streams);
                DigestCache cache = tree.openCache(null)) {
            tree.walk(false, false, Progress.NONE);
            var rules = new DirectorySource.Rules(Attributes.NONE, true, false, false, false);
            var source = new DirectorySource(tree, rules, cache, new NodeOption(), Progress.NONE);
            new Comparison<>(source, step -> {}).run(tree.sources()::next, () -> null);
        }
    }
}
