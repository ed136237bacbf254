package io.filereplication.cli.read;

import io.filereplication.FileEntry;
import io.filereplication.Utf8;
import io.filereplication.cli.cluster.StatusOutput;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.cli.session.RegisteredFiles.Name;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.status.NodeStatus;
import io.filereplication.write.S3Files;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "du",
        description = {
            "Shows the size and number of the registered files in a directory and its subdirectories. The total comes last.",
            "Without PATH, also shows this node's trash and the unfinished S3 uploads on the standard error, or as part of the total with --json."
        })
public final class DuCommand extends ControlCommand {
    /** The directories of the last file, innermost first. The files of a directory are adjacent in path order. */
    private final Deque<Sum> open = new ArrayDeque<>();

    @Parameters(
            arity = "0..1",
            paramLabel = "PATH",
            description = "A directory or a file in the cluster; default: all files.")
    private String path = "";

    @Option(
            names = "--depth",
            paramLabel = "N",
            defaultValue = "1",
            description = "How many levels of subdirectories to show; 0 shows none. Default: ${DEFAULT-VALUE}.")
    private int depth = 1;

    private NodeStatus.@Nullable Trash trash;
    private final Sum parts = new Sum(S3Files.PARTS);
    private long oldestPartAgeMillis;

    @Mixin
    private final LocalOption local = new LocalOption();

    public DuCommand(Streams streams) {
        super(streams);
    }

    private static final class Sum {
        final String path;
        long files;
        long bytes;

        Sum(String path) {
            this.path = path;
        }

        void add(FileEntry file) {
            files++;
            bytes += file.sizeBytes();
        }
    }

    @Override
    public Integer call() throws CommandFailure, IOException, InterruptedException {
        if (depth < 0) {
            throw ExitCode.USAGE.because("--depth is " + depth + ": give at least 0");
        }
        Name name = RegisteredFiles.isTop(path) ? null : Name.of(path);
        try (RegisteredFiles files = local.connect(this)) {
            FileEntry file = name == null ? null : files.file(name);
            Sum total = new Sum(file != null ? path : name == null ? "" : name.prefix());
            open.push(total);
            if (file != null) {
                total.add(file);
            } else {
                files.list(total.path, null, Long.MAX_VALUE, page -> {
                    page.forEach(this::add);
                    streams.requireWritten();
                });
            }
            if (name != null && !name.isDirectory() && total.files == 0) {
                throw RegisteredFiles.notFound(name);
            }
            if (name == null) {
                trash = files.status().trash();
                files.list(parts.path, null, Long.MAX_VALUE, page -> page.forEach(this::addPart));
            }
        }
        open.forEach(this::print);
        if (trash != null && trash.files() > 0 && !output.json && !output.quiet) {
            streams.notice("The trash has another " + Amounts.size(trash.bytes()) + " in "
                    + Amounts.files(trash.files()) + ", the oldest for "
                    + Amounts.millis(trash.oldestAgeMillis()) + ": 'fr trash empty' frees it");
        }
        if (parts.files > 0 && !output.json && !output.quiet) {
            streams.notice("Unfinished S3 uploads have another " + Amounts.size(parts.bytes) + " in " + parts.files
                    + (parts.files == 1 ? " part" : " parts") + ", the oldest for "
                    + Amounts.millis(oldestPartAgeMillis)
                    + ": abort them with an S3 client, as 'The disk is full' in the runbook shows");
        }
        streams.requireWritten();
        return ExitCode.OK.number();
    }

    private void add(FileEntry file) {
        String name = file.path().value();
        while (!name.startsWith(open.element().path)) {
            print(open.pop());
        }
        int slash = name.indexOf('/', open.element().path.length());
        for (; slash >= 0 && open.size() <= depth; slash = name.indexOf('/', slash + 1)) {
            open.push(new Sum(name.substring(0, slash + 1)));
        }
        open.forEach(sum -> sum.add(file));
    }

    private void addPart(FileEntry part) {
        parts.add(part);
        long ageMillis = System.currentTimeMillis() - part.createdAt().toEpochMilli();
        oldestPartAgeMillis = Math.max(oldestPartAgeMillis, ageMillis);
    }

    private Json uploadsJson() {
        return Json.of("parts", parts.files).put("size_bytes", parts.bytes).put("oldest_age_ms", oldestPartAgeMillis);
    }

    private void print(Sum sum) {
        Json json = Json.of("path", sum.path)
                .put("files", sum.files)
                .put("size_bytes", sum.bytes)
                .putIf(sum.path.isEmpty(), "trash", trash == null ? null : StatusOutput.json(trash))
                .putIf(sum.path.isEmpty(), "uploads", uploadsJson());
        report(
                json,
                String.format(
                        "%10s  %9s %-5s  %s",
                        Amounts.size(sum.bytes),
                        sum.files,
                        sum.files == 1 ? "file" : "files",
                        sum.path.isEmpty() ? "." : Utf8.listed(sum.path)));
    }
}
