package io.filereplication.cli.read;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.console.Table;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.node.control.proto.ControlProtocol.MemberProto;
import io.filereplication.node.control.proto.ControlProtocol.MembersProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.status.FileStatus;
import io.filereplication.status.StatusMessages;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "stat", description = "Shows the file that is registered at a path, and which members have it.")
public final class StatCommand extends ControlCommand {
    private static final String IS_DIRECTORY = " is a directory: 'fr ls' lists its files, and 'fr du' sums them up";

    @Parameters(paramLabel = "PATH", description = "A path in the cluster.")
    private String path = "";

    @Option(
            names = "--timeout",
            paramLabel = "DURATION",
            defaultValue = "2s",
            description = "How long to wait for the other members; default: ${DEFAULT-VALUE}.")
    private Duration timeout = Duration.ofSeconds(2);

    @Mixin
    private final LocalOption local = new LocalOption();

    public StatCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure, InterruptedException {
        if (path.endsWith("/")) {
            throw ExitCode.USAGE.because(path + IS_DIRECTORY);
        }
        FilePath wanted = Paths.file(path);
        FileEntry entry;
        List<MemberProto> members = new ArrayList<>();
        try (RegisteredFiles files = local.connect(this)) {
            entry = files.file(wanted);
            if (entry == null) {
                throw ExitCode.NOT_FOUND.because(
                        files.hasFilesBelow(wanted)
                                ? wanted + IS_DIRECTORY
                                : "No file is registered as " + wanted + ": 'fr ls' lists the registered files");
            }
            var holders = MembersProto.newBuilder().setPath(Paths.bytes(path)).setWaitMillis(timeout.toMillis());
            files.client().run(RequestProto.newBuilder().setHolders(holders), reply -> members.add(reply.getMember()));
        }
        print(entry, members);
        streams.requireWritten();
        return ExitCode.OK.number();
    }

    private void print(FileEntry entry, List<MemberProto> members) {
        if (output.json) {
            List<Json> holders =
                    members.stream().map(member -> json(entry, member)).toList();
            streams.result(Json.of(entry).put("members", holders));
            return;
        }
        Table table = new Table()
                .row("path", entry.path().toString())
                .row("size", entry.sizeBytes() + " bytes")
                .row("sha256", entry.sha256().hex())
                .row("origin", entry.originNodeId().toString())
                .row("created", entry.createdAt().toString())
                .row("version", entry.contentLsn().toString());
        entry.attributes().asMap().forEach((key, value) -> table.row("attribute", key + " = " + value));
        members.forEach(member -> table.row("member " + member.getId(), holding(entry, member)));
        table.lines().forEach(streams::result);
    }

    private static Json json(FileEntry entry, MemberProto member) {
        Json json = Json.of("id", member.getId()).put("answers", member.hasStatus());
        if (!member.hasStatus()) {
            return json.put("reason", member.getReason());
        }
        FileStatus status = StatusMessages.decodeFile(member.getStatus());
        return json.put("holds", status.holds(entry.contentLsn()))
                .put("held_version", Objects.toString(status.held(), null))
                .put("registered_version", Objects.toString(status.registered(), null))
                .put("applied_index", status.appliedIndex());
    }

    private static String holding(FileEntry entry, MemberProto member) {
        if (!member.hasStatus()) {
            return "does not answer: " + member.getReason();
        }
        FileStatus status = StatusMessages.decodeFile(member.getStatus());
        if (status.holds(entry.contentLsn())) {
            return "holds it";
        }
        if (status.appliedIndex() < entry.contentLsn().index()) {
            return "has not applied this version yet";
        }
        return status.held() == null ? "does not hold it" : "holds version " + status.held();
    }
}
