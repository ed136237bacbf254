package io.filereplication.cli;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.client.SourceFile;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.backup.Backup;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.Offer;
import io.filereplication.node.control.proto.ControlProtocol.ChangeProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.ExpectProto;
import io.filereplication.node.control.proto.ControlProtocol.FindingProto;
import io.filereplication.node.control.proto.ControlProtocol.OfferProto;
import io.filereplication.node.control.proto.ControlProtocol.PutProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** Makes one change for a command: collects puts, restores and deletes, offers or uploads the files, and prints the result. */
final class Commit {
    static final String STANDARD_INPUT = "-";

    @Option(
            names = "--copies",
            paramLabel = "N",
            description = "How many voters must hold the files before they are registered; default: a majority.")
    private @Nullable Integer copies;

    private final ChangeProto.Builder change = ChangeProto.newBuilder();
    private final List<String> sources = new ArrayList<>();
    private boolean isFromBackup;

    void put(String source, String path, Map<String, String> attributes) throws CommandFailure {
        if (!source.equals(STANDARD_INPUT)) {
            if (Files.isDirectory(Path.of(source))) {
                throw new CommandFailure(ExitCode.USAGE, source + " is a directory: name its files, or use 'put -r'");
            }
            requireFile(Path.of(source));
        }
        sources.add(source);
        change.addPuts(PutProto.newBuilder().setPath(Paths.bytes(path)).putAllAttributes(attributes));
    }

    /**
     * Puts a file of a backup, with the attributes and the time of {@code entry}.
     *
     * @param replaced the registered entry that may be replaced, or null
     */
    void restore(Path file, FileEntry entry, @Nullable FileEntry replaced) throws CommandFailure {
        isFromBackup = true;
        sources.add(file.toString());
        change.addPuts(PutProto.newBuilder()
                .setPath(ByteString.copyFrom(entry.path().toUtf8()))
                .setEntry(ManifestCodec.message(entry)));
        expect(entry.path().value(), replaced == null ? "" : replaced.lsn().toString());
    }

    /** Checks a source before anything is copied. Does not open it, because a change may have more sources than a process may open. */
    static void requireFile(Path source) throws CommandFailure {
        if (!Files.exists(source)) {
            throw new CommandFailure(ExitCode.USAGE, "There is no file " + source + ": name another");
        }
        if (Files.isDirectory(source)) {
            throw new CommandFailure(ExitCode.USAGE, source + " is a directory: name a file");
        }
        if (!Files.isReadable(source)) {
            throw new CommandFailure(ExitCode.USAGE, "This user may not read " + source + ": name another file");
        }
    }

    void restore(String path, boolean mayReplace) throws CommandFailure {
        change.addRestores(Paths.bytes(path)).setRestoresReplace(mayReplace);
    }

    void delete(String path) throws CommandFailure {
        change.addDeletes(Paths.bytes(path));
    }

    /** Adds a condition. {@code version} is the field {@code lsn} of {@code stat --json}, or empty if the path must be unregistered. */
    void expect(String path, String version) throws CommandFailure {
        change.addExpected(ExpectProto.newBuilder().setPath(Paths.bytes(path)).setVersion(version));
    }

    /** Makes the change on the node of {@code command}. Returns the exit code. The next change begins empty. */
    int run(ControlCommand command) throws CommandFailure, IOException {
        if (copies != null && copies < 1) {
            throw new CommandFailure(ExitCode.USAGE, "--copies is " + copies + ": give at least 1");
        }
        Streams streams = command.streams;
        try (ControlClient client = command.node.connect();
                Progress progress = command.output.progress(streams)) {
            change.setCopies(copies == null ? 0 : copies);
            client.begin((isFromBackup
                            ? RequestProto.newBuilder().setRestoreBackup(change)
                            : RequestProto.newBuilder().setChange(change))
                    .build());
            for (String source : sources) {
                boolean isInput = source.equals(STANDARD_INPUT);
                OfferProto offer = isInput ? OfferProto.getDefaultInstance() : Offer.of(Path.of(source));
                if (client.offer(offer, reply -> show(reply, streams, progress))) {
                    continue;
                }
                if (isInput) {
                    upload(streams.in(), null, client, progress);
                } else {
                    try (InputStream bytes = Files.newInputStream(Path.of(source))) {
                        upload(bytes, Path.of(source), client, progress);
                    }
                }
            }
            List<FileEntry> registered = new ArrayList<>();
            List<FindingProto> findings = new ArrayList<>();
            DoneProto done = client.finish(reply -> {
                switch (reply.getReplyCase()) {
                    case ENTRIES ->
                        reply.getEntries()
                                .getEntriesList()
                                .forEach(entry -> registered.add(ManifestCodec.entry(entry)));
                    case FINDING -> findings.add(reply.getFinding());
                    default -> show(reply, streams, progress);
                }
            });
            progress.close();
            registered.forEach(entry -> print(entry, command));
            findings.forEach(finding -> print(finding, command));
            return done.getCode();
        } finally {
            change.clear();
            sources.clear();
        }
    }

    /** Adds one file to a change. */
    @FunctionalInterface
    interface Adding<T> {
        void add(T file) throws CommandFailure;
    }

    /** Makes several changes, one after another. Returns the exit code of the last change that did not do everything, or 0. */
    <T> int runAll(List<List<T>> changes, Adding<T> adding, ControlCommand command) throws CommandFailure, IOException {
        int files = changes.stream().mapToInt(List::size).sum();
        if (changes.size() > 1) {
            command.streams
                    .err()
                    .println(files + " files do not fit into one change, so this command makes " + changes.size());
        }
        int code = ExitCode.OK.number();
        int done = 0;
        for (List<T> one : changes) {
            for (T file : one) {
                adding.add(file);
            }
            try {
                int next = run(command);
                code = next == ExitCode.OK.number() ? code : next;
            } catch (CommandFailure e) {
                throw done == 0 ? e : unfinished(e, done, files);
            }
            done += one.size();
        }
        return code;
    }

    private static CommandFailure unfinished(CommandFailure failure, int done, int files) {
        return new CommandFailure(
                failure.code() == ExitCode.UNKNOWN ? ExitCode.UNKNOWN : ExitCode.FAILED,
                done + " of " + files + " files are done, then this happened: " + failure.getMessage()
                        + ". Run the command again for the rest",
                failure);
    }

    static void show(ReplyProto reply, Streams streams, Progress progress) {
        if (reply.hasNotice()) {
            streams.err().println(reply.getNotice());
        } else {
            progress.show(reply.getProgress());
        }
    }

    /** @param source the file that {@code bytes} reads; null for the standard input */
    private static void upload(InputStream bytes, @Nullable Path source, ControlClient client, Progress progress)
            throws CommandFailure, IOException {
        SourceFile before = source == null ? null : SourceFile.stat(source);
        long sent = 0;
        byte[] buffer = new byte[MessageChannel.DATA_BYTES];
        for (int read = bytes.readNBytes(buffer, 0, buffer.length);
                read > 0;
                read = bytes.readNBytes(buffer, 0, buffer.length)) {
            client.upload(ByteString.copyFrom(buffer, 0, read), false);
            sent += read;
            progress.show("putting", sent, before == null ? 0 : before.sizeBytes(), true);
        }
        if (before != null) {
            try {
                before.requireUnchanged(sent);
            } catch (StorageException e) {
                // Without the last part of the file, the node drops the change.
                throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
            }
        }
        client.upload(ByteString.EMPTY, true);
    }

    private static void print(FileEntry entry, ControlCommand command) {
        command.streams
                .out()
                .println(
                        command.output.json
                                ? Json.text(Backup.json(entry))
                                : entry.path() + " is registered: " + Amounts.size(entry.sizeBytes()) + ", sha256 "
                                        + entry.sha256().hex());
    }

    private static void print(FindingProto finding, ControlCommand command) {
        String path = Paths.printable(finding.getPath());
        boolean isDamaged = finding.getOutcome().equals("damaged");
        boolean isRestore = isDamaged || finding.getOutcome().equals("not kept");
        boolean removed = finding.getOutcome().equals("removed");
        if (command.output.json) {
            Map<String, Object> json = new LinkedHashMap<>();
            json.put("path", finding.getPath().toStringUtf8());
            json.put(isRestore ? "restored" : "removed", removed);
            command.streams.out().println(Json.text(json));
        } else if (removed) {
            command.streams.out().println(path + " is removed");
        } else {
            command.streams
                    .err()
                    .println(
                            isDamaged
                                    ? path + " is damaged in the backup, so it is not restored"
                                    : isRestore
                                            ? "This node keeps no deleted file " + path
                                                    + ": 'restore --list' shows the files that it keeps. Another node may have the file"
                                            : "No file is registered as " + path + ": 'ls' lists the registered files");
        }
    }
}
