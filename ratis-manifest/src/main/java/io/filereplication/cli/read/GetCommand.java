package io.filereplication.cli.read;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.cli.session.RegisteredFiles.Name;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.node.control.proto.ControlProtocol.ContentProto;
import io.filereplication.node.control.proto.ControlProtocol.GetProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "get",
        description = {
            "Copies a registered file out of the cluster, from this node's verified copy.",
            "The target appears only when it is complete and its SHA-256 is correct.",
            "With -r, copies the files of a directory as they were at one log index, so a/x becomes TARGET/x. Files in TARGET that differ are replaced, and other files stay.",
            "Without a quorum, -r warns after 10 s and copies this node's state. It follows no links in" + " TARGET."
        })
public final class GetCommand extends ControlCommand {
    private static final String STANDARD_OUTPUT = "-";
    private static final Duration TREE_WAIT = Duration.ofSeconds(60);

    @Spec
    private @Nullable CommandSpec spec;

    @Parameters(
            index = "0",
            paramLabel = "PATH",
            description = "The path of a file in the cluster, or of a directory with -r; '.' selects all files.")
    private String path = "";

    @Parameters(
            index = "1",
            arity = "0..1",
            paramLabel = "TARGET",
            description =
                    "The target file or directory. '-' is the standard output, which may get some bytes even if the copy fails. "
                            + "Default: the last segment of PATH, in the working directory.")
    private @Nullable Path target;

    @Option(
            names = "--wait",
            paramLabel = "DURATION",
            defaultValue = "0",
            description =
                    "How long to wait for a file that is not registered or not here yet; default: not at all, or 60s for a directory.")
    private Duration wait = Duration.ZERO;

    @Option(
            names = {"-f", "--force"},
            description =
                    "Replaces an existing target. For a directory, also replaces links that are in the way of files.")
    private boolean force;

    @Option(
            names = {"-r", "--recursive"},
            description = "Also accepts a directory, and copies all files below it.")
    private boolean recursive;

    public GetCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure, IOException {
        Name name = recursive && RegisteredFiles.isTop(path) ? null : Name.of(path);
        if (name != null && name.isDirectory() && !recursive) {
            throw ExitCode.USAGE.because(RegisteredFiles.needsRecursion(name, "get"));
        }
        try (ControlClient client = node.connect();
                Progress progress = output.progress(streams)) {
            RegisteredFiles files = new RegisteredFiles(client, streams);
            if (recursive && name != null && !name.isDirectory() && !files.has(name.path())) {
                // Otherwise a directory that another node has just made would be taken for a missing file.
                files.awaitCurrent();
            }
            if (name == null || name.isDirectory() || files.hasFilesBelow(name.path())) {
                return copyTree(name, client, progress);
            }
            if (isToStandardOutput()) {
                receive(name.path(), streams.out(), client, progress);
                return ExitCode.OK.number();
            }
            Path to = target != null ? target : Path.of(name.lastSegment());
            if (Files.isDirectory(to)) {
                to = to.resolve(name.lastSegment());
            }
            ContentProto content = copy(name.path(), to, client, progress);
            progress.close();
            print(name.path(), to, content);
            return ExitCode.OK.number();
        }
    }

    private boolean isToStandardOutput() {
        return target != null && target.toString().equals(STANDARD_OUTPUT);
    }

    /** {@code name} is null for all files. */
    private int copyTree(@Nullable Name name, ControlClient client, Progress progress)
            throws CommandFailure, IOException {
        if (!recursive) {
            // Scripts know this exit code for every path that has no file.
            throw ExitCode.NOT_FOUND.because(RegisteredFiles.needsRecursion(path, "get"));
        }
        if (name != null && new RegisteredFiles(client, streams).file(name.path()) != null) {
            throw ExitCode.USAGE.because(name.path() + " is a file: leave out the '/'");
        }
        Path directory = target == null && name != null ? Path.of(name.lastSegment()) : target;
        if (directory == null || directory.toString().isEmpty() || isToStandardOutput()) {
            throw ExitCode.USAGE.because("These files need a directory as their TARGET: name one");
        }
        boolean hasWait = spec != null && spec.commandLine().getParseResult().hasMatchedOption("--wait");
        return new TreeDownload(this, client, progress, name == null ? "" : name.prefix(), directory, force)
                .run(hasWait ? wait : TREE_WAIT);
    }

    /** Writes the file to {@code out}, and fails unless its bytes were the registered ones. */
    private ContentProto receive(FilePath wanted, OutputStream out, ControlClient client, Progress progress)
            throws CommandFailure {
        RequestProto.Builder request = RequestProto.newBuilder()
                .setGet(GetProto.newBuilder()
                        .setPath(ByteString.copyFrom(wanted.toUtf8()))
                        .setWaitMillis(wait.toMillis()));
        ContentProto.Builder content = ContentProto.newBuilder();
        Reception reception = new Reception(out);
        client.run(request, reply -> {
            switch (reply.getReplyCase()) {
                case CONTENT -> content.mergeFrom(reply.getContent());
                case DATA -> {
                    reception.take(reply.getData());
                    progress.show("getting", reception.receivedBytes(), content.getSizeBytes(), true);
                }
                default -> progress.show(reply.getProgress());
            }
            if (isToStandardOutput()) {
                streams.requireWritten();
            }
        });
        if (!reception.is(Sha256.of(content.getSha256().toByteArray()), content.getSizeBytes())) {
            throw ExitCode.FAILED.because("The bytes of " + wanted + " " + Reception.DAMAGED);
        }
        return content.build();
    }

    private ContentProto copy(FilePath wanted, Path to, ControlClient client, Progress progress)
            throws CommandFailure, IOException {
        if (Files.exists(to) && !force) {
            throw ExitCode.USAGE.because(to + " exists: choose another target, or replace it with --force");
        }
        Path directory = to.toAbsolutePath().getParent();
        if (directory == null || !Files.isDirectory(directory)) {
            throw ExitCode.USAGE.because("There is no directory " + directory + ": make it first");
        }
        try (TargetFile file = new TargetFile(to)) {
            ContentProto content = receive(wanted, file.out(), client, progress);
            file.sync();
            file.publish(force);
            return content;
        }
    }

    private void print(FilePath wanted, Path to, ContentProto content) {
        if (output.json) {
            Json json = Json.of("path", wanted.value())
                    .put("target", to.toString())
                    .put("size_bytes", content.getSizeBytes())
                    .put("sha256", Sha256.of(content.getSha256().toByteArray()).hex());
            streams.result(json);
        } else if (!output.quiet) {
            streams.result(wanted + " is in " + to + ": " + Amounts.size(content.getSizeBytes()));
        }
    }
}
