package io.filereplication.cli.change;

import io.filereplication.EmptiedTrash.Outcome;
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
import io.filereplication.node.control.proto.ControlProtocol.EmptiedTrashProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

@Command(
        name = "trash",
        description =
                "Empties the trash of deleted and replaced files. 'fr restore --list' shows them, and 'fr status' their size.",
        synopsisSubcommandLabel = "COMMAND",
        mixinStandardHelpOptions = true)
public final class TrashCommand {
    @Command(
            name = "empty",
            description = {
                "Permanently deletes the files in the trash of every member. Registered files are not affected.",
                "The exit code is 8 if a member did not respond, or still has some of the files.",
                "A member that does not respond for 5 s will not empty its trash later by itself. Views and"
                        + " backups keep their copies.",
                "The JSON fields are member, outcome (emptied, incomplete or no_response), files,"
                        + " size_bytes, remaining_files and reason."
            })
    public static final class Empty extends ControlCommand {
        @Parameters(
                arity = "0..1",
                paramLabel = "PATH",
                description =
                        "Deletes only the earlier versions of this file, or of the files below this directory; default: all.")
        private @Nullable String path;

        @Mixin
        private final Consent consent = new Consent();

        public Empty(Streams streams) {
            super(streams);
        }

        @Override
        public Integer call() throws CommandFailure, IOException {
            if (path != null && RegisteredFiles.isTop(path)) {
                throw ExitCode.USAGE.because("'" + path
                        + "' would mean the whole trash, perhaps because a variable is empty. Nothing was done:"
                        + " name a path, or use 'fr trash empty' without one");
            }
            Name name = path == null ? null : Name.of(path);
            consent.ask(
                    "Destroy " + (name == null ? "all files" : name) + " in the trash of every member for good?",
                    streams);
            RequestProto.Builder request = RequestProto.newBuilder()
                    .setEmptyTrash(name == null ? "" : name.path().value() + (name.isDirectory() ? "/" : ""));
            List<EmptiedTrashProto> members = new ArrayList<>();
            int code;
            boolean isRegistered;
            try (ControlClient client = node.connect();
                    Progress progress = output.progress(streams)) {
                RegisteredFiles files = new RegisteredFiles(client, streams);
                isRegistered = name != null && (files.file(name) != null || files.hasFilesBelow(name.path()));
                code = client.run(request, reply -> {
                            if (reply.hasEmptied()) {
                                members.add(reply.getEmptied());
                            } else {
                                progress.show(reply, streams);
                            }
                        })
                        .getCode();
            }
            members.forEach(this::print);
            List<String> incomplete = members.stream()
                    .filter(member -> !isComplete(member))
                    .map(EmptiedTrashProto::getMember)
                    .toList();
            if (!incomplete.isEmpty()) {
                streams.notice("The trash of " + String.join(", ", incomplete)
                        + " may still have files: see 'fr status', and run this command again");
            }
            if (!output.quiet) {
                if (isRegistered) {
                    streams.notice("The registered files of " + name + " stay: 'fr rm' deletes them");
                }
                streams.notice(
                        "Views and backups keep their copies, as do former members. Paths and attributes stay in the logs");
            }
            return code;
        }

        private static boolean isComplete(EmptiedTrashProto member) {
            return member.getOutcome().equals(Outcome.EMPTIED.name());
        }

        private void print(EmptiedTrashProto member) {
            if (output.json) {
                Json json = Json.of("member", member.getMember())
                        .put("outcome", member.getOutcome().toLowerCase(Locale.ROOT))
                        .put("files", member.getFiles())
                        .put("size_bytes", member.getBytes())
                        .put("remaining_files", member.getRemainingFiles())
                        .put("reason", isComplete(member) ? null : member.getReason());
                streams.result(json);
                return;
            }
            List<String> parts = new ArrayList<>();
            if (isComplete(member) || member.getFiles() > 0) {
                parts.add("deleted " + Amounts.files(member.getFiles()) + ", " + Amounts.size(member.getBytes()));
            }
            if (member.getRemainingFiles() > 0) {
                parts.add("still has " + Amounts.files(member.getRemainingFiles()));
            }
            if (!isComplete(member)) {
                parts.add("not emptied: " + member.getReason());
            }
            if (!output.quiet || !isComplete(member)) {
                streams.result(member.getMember() + ": " + String.join("; ", parts));
            }
        }
    }
}
