package io.filereplication.cli.read;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cli.cache.CacheOption;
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
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "get",
        description = {
            "Copies a registered file out of the cluster, from this node's verified copy.",
            "The target appears only when it is complete and its SHA-256 is correct, and a replaced file keeps its mode. A pipe or a device gets the bytes as they arrive.",
            "With -r, copies the files of a directory as they were at one log index, so a/x becomes TARGET/x. Files in TARGET that differ are replaced, and other files stay.",
            "-r follows no links in TARGET, and writes into no pipe or device. Like sync, it remembers the SHA-256 of the files in TARGET, so only '--cache off' finds damage that has left their size and times unchanged."
        })
public final class GetCommand extends ControlCommand {
    private static final String STANDARD_OUTPUT = "-";
    private static final Duration TREE_WAIT = Duration.ofSeconds(60);
    private static final Pattern DESCRIPTOR = Pattern.compile("(?:/proc/self/|/dev/)fd/(\\d+)");
    private static final int TYPE_BITS = 0xf000;
    private static final int BLOCK_DEVICE = 0x6000;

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
                    "How long to wait for a file that is not registered or not here yet; above 30s, also for a quorum."
                            + " Default: 30s for the bytes of a registered file, but not with --local, and 60s for a directory.")
    private Duration wait = Duration.ZERO;

    @Option(
            names = {"-f", "--force"},
            description =
                    "Replaces an existing file, or writes into a block device. For a directory, also replaces links that are in the way of files.")
    private boolean force;

    @Option(
            names = {"-r", "--recursive"},
            description = "Also accepts a directory, and copies all files below it.")
    private boolean recursive;

    @Mixin
    private final LocalOption local = new LocalOption();

    @Mixin
    private final CacheOption cache = new CacheOption();

    public GetCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure, IOException, InterruptedException {
        Name name = recursive && RegisteredFiles.isTop(path) ? null : Name.of(path);
        if (name != null && name.isDirectory() && !recursive) {
            throw ExitCode.USAGE.because(RegisteredFiles.needsRecursion(name, "get"));
        }
        if (cache.isGiven() && !recursive) {
            throw ExitCode.USAGE.because("--cache is for a directory: add -r");
        }
        Deadline deadline = new Deadline(System::nanoTime, wait);
        try (RegisteredFiles files = local.connect(this, deadline);
                Progress progress = output.progress(streams)) {
            ControlClient client = files.client();
            if (name == null || name.isDirectory() || files.hasFilesBelow(name.path())) {
                wait = hasWait() ? deadline.left() : TREE_WAIT;
                return copyTree(name, client, progress);
            }
            // A current manifest is often ahead of the bytes.
            boolean awaitsBytes = !hasWait() && !local.isGiven && files.file(name) != null;
            wait = awaitsBytes ? LocalOption.TIMEOUT : deadline.left();
            if (isToStandardOutput()) {
                receive(name.path(), streams.out(), client, progress);
                return ExitCode.OK.number();
            }
            Path to = target != null ? target : Path.of(name.lastSegment());
            if (Files.isDirectory(to)) {
                to = to.resolve(name.lastSegment());
            }
            boolean isPipeOrDevice = Files.exists(to) && !Files.isRegularFile(to) && !Files.isDirectory(to);
            ContentProto content =
                    isPipeOrDevice ? write(name.path(), to, client, progress) : copy(name.path(), to, client, progress);
            progress.close();
            print(name.path(), to, content);
            return ExitCode.OK.number();
        }
    }

    private boolean hasWait() {
        return spec != null && spec.commandLine().getParseResult().hasMatchedOption("--wait");
    }

    /** A name such as /dev/stdout counts too, because the result line must not follow the bytes. */
    private boolean isToStandardOutput() {
        return target != null
                && (target.toString().equals(STANDARD_OUTPUT)
                        || descriptor(target).equals("1"));
    }

    /** Returns the descriptor of this process that a name such as /dev/stderr stands for, or else "". */
    private static String descriptor(Path name) {
        try {
            Path meant = name.startsWith("/dev/fd") || name.startsWith("/proc") ? name : Files.readSymbolicLink(name);
            Matcher descriptor = DESCRIPTOR.matcher(meant.toString());
            return descriptor.matches() ? descriptor.group(1) : "";
        } catch (IOException notALink) {
            return "";
        }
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
        String prefix = name == null ? "" : name.prefix();
        return new TreeDownload(this, client, progress, prefix, directory, cache.directory(), force).run(wait);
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
            streams.requireWritten();
        });
        if (!reception.is(Sha256.of(content.getSha256().toByteArray()), content.getSizeBytes())) {
            throw ExitCode.FAILED.because("The bytes of " + wanted + " " + Reception.DAMAGED);
        }
        return content.build();
    }

    private ContentProto write(FilePath wanted, Path to, ControlClient client, Progress progress)
            throws CommandFailure, IOException {
        if (!force && ((int) Files.getAttribute(to, "unix:mode") & TYPE_BITS) == BLOCK_DEVICE) {
            throw ExitCode.USAGE.because(
                    to + " is a block device: choose another target, or overwrite it with --force");
        }
        try (OutputStream out = Files.newOutputStream(to, StandardOpenOption.WRITE)) {
            return receive(wanted, out, client, progress);
        }
    }

    private ContentProto copy(FilePath wanted, Path to, ControlClient client, Progress progress)
            throws CommandFailure, IOException {
        if (!descriptor(to).isEmpty()) {
            // A rename would replace the link, and the file behind it may be one that Java itself has opened.
            throw ExitCode.USAGE.because(
                    to + " stands for an open file: give '-' as the target, and redirect the output");
        }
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
