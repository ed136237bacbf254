package io.filereplication.cli.server;

import io.filereplication.FilePath;
import io.filereplication.cli.console.ArgumentCheck;
import io.filereplication.cli.console.OutputOption;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Streams;
import io.filereplication.config.NodeKeys;
import io.filereplication.config.NodeSettings;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.node.config.NodeProperties;
import io.filereplication.node.config.ProcessSettings;
import io.filereplication.node.control.Advice;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.RecoveryReport;
import java.io.File;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(
        name = "recover",
        description = {
            "Turns a stopped member into a group of one, after the quorum was lost permanently. Without --force, only reports what the member has.",
            "Give it the same options as 'fr node', or the --dir of a FileReplicationNode or an embedded server.",
            "If an embedded server has lost its log or never had a control socket, give --id, --peer,"
                    + " --files, --raft, and --group with the file group's id.",
            "Log entries after the known commit index take effect, because they may have been acknowledged."
                    + " Missing files stay registered, and are fetched when a node that has them joins. A file whose"
                    + " log entry never arrived is saved in .filereplication/unclaimed/ below the storage root; put it"
                    + " again, or delete it.",
            "If the log is damaged, older than the files, or lost, the manifest is rebuilt from the usable"
                    + " part of the log and from the changes that had reached this node's files. It may lack other"
                    + " changes, and may list deleted files as missing. If the Raft directory is gone, create an empty"
                    + " one. That directory needs space for one snapshot.",
            "If the command is killed, repeat it. Otherwise the next start either uses the old log or"
                    + " completes the recovery; the command without --force tells you which.",
            "The JSON fields are node, history, last_term, last_index, commit_index, files_index, members, files,"
                    + " bytes, missing_files, missing (the first 1,000 paths), warnings, recovered and old_log."
        },
        mixinStandardHelpOptions = true)
public final class RecoverCommand implements Callable<Integer> {
    /** Maximum number of missing files in the output for people. */
    private static final int MAX_LISTED = 20;

    /**
     * An embedded server or node leaves this file beside its control socket. The plugin's {@code ControlDirectory}
     * writes it.
     */
    private static final String DESCRIPTION = "control.properties";

    private final Streams streams;

    @Mixin
    private final SettingsOptions options = new SettingsOptions();

    @Mixin
    private final OutputOption output = new OutputOption();

    @Option(
            names = "--force",
            description =
                    "Starts a new history with this member's manifest. Changes that this member never received are lost.")
    private boolean force;

    public RecoverCommand(Streams streams) {
        this.streams = streams;
    }

    @Override
    public Integer call() throws CommandFailure, IOException {
        ArgumentCheck.requireUtf8Locale();
        Map<String, String> values = options.values();
        Path description = options.directory().resolve(DESCRIPTION);
        String id;
        RecoveryReport report;
        String ofOthers = "their Raft directories";
        if (values.containsKey(NodeKeys.PEERS) || !Files.exists(description)) {
            NodeSettings settings =
                    ProcessSettings.of(options.directory(), values).node();
            id = settings.idAfterRecovery();
            report = recover(FileReplicationNode.newBuilder().configure(settings));
        } else {
            Map<String, String> embedded = NodeProperties.read(description);
            Path written = Path.of(embedded.getOrDefault("directory", ""), DESCRIPTION);
            if (!(Files.exists(written) && Files.isSameFile(written, description))
                    && !(values.containsKey(NodeKeys.FILES) && values.containsKey(NodeKeys.RAFT))) {
                throw ExitCode.USAGE.because(description + " was written in " + written.getParent()
                        + ", so its paths may be another member's: name the directories with --files and --raft");
            }
            embedded.putAll(values);
            id = NodeKeys.value(embedded, NodeKeys.ID);
            report = recoverEmbedded(id, embedded);
            if (!"node".equals(embedded.get("kind"))) { // Release 0.8.0 wrote no kind, so its file may be a server's.
                ofOthers = "the directory " + embedded.get(NodeKeys.GROUP)
                        + " in Ratis's storage. The directories of the application's groups must stay";
            }
        }
        if (output.json) {
            streams.result(json(id, report));
        } else {
            print(id, report, ofOthers);
        }
        streams.requireWritten();
        return ExitCode.OK.number();
    }

    private RecoveryReport recoverEmbedded(String id, Map<String, String> values) throws CommandFailure {
        if (values.containsKey("obstacle")) {
            throw ExitCode.USAGE.because(values.get("obstacle"));
        }
        RaftProperties properties = new RaftProperties();
        values.forEach(properties::set);
        RaftGroupId group = NodeSettings.groupId(NodeKeys.value(values, NodeKeys.GROUP));
        List<File> storage = values.containsKey(NodeKeys.RAFT)
                ? List.of(new File(values.get(NodeKeys.RAFT)))
                : RaftServerConfigKeys.storageDir(properties);
        File raft =
                storage.stream().filter(each -> hasLog(each, group)).findFirst().orElse(storage.get(0));
        return recover(FileReplicationNode.newBuilder()
                .setPeer(RaftPeer.newBuilder().setId(id).build())
                .setGroup(RaftGroup.valueOf(group))
                .setStorageRoot(Path.of(NodeKeys.value(values, NodeKeys.FILES)))
                .setRaftDirectory(raft.toPath())
                .setProperties(properties));
    }

    private static boolean hasLog(File storage, RaftGroupId group) {
        Path directory = storage.toPath().resolve(group.getUuid().toString());
        return Files.exists(directory) || Files.exists(RaftDirectory.removed(directory));
    }

    private RecoveryReport recover(FileReplicationNode.Builder node) throws CommandFailure {
        try {
            return force ? node.recover() : node.previewRecovery();
        } catch (AccessDeniedException e) {
            throw ExitCode.FAILED.because(
                    "This user may not use " + e.getFile() + ": recover as the user of the node", e);
        } catch (IOException e) {
            throw ExitCode.FAILED.because(Advice.message(e), e);
        }
    }

    private static Json json(String id, RecoveryReport report) {
        return Json.of("node", id)
                .put("history", report.history())
                .put("last_term", report.lastTerm())
                .put("last_index", report.lastIndex())
                .put("commit_index", report.commitIndex())
                .put("files_index", report.filesIndex())
                .put("members", report.members())
                .put("files", report.files())
                .put("bytes", report.bytes())
                .put("missing_files", report.missingFiles())
                .put("missing", report.missing().stream().map(FilePath::value).toList())
                .put("warnings", report.warnings())
                .put("recovered", report.oldLog().isPresent())
                .put("old_log", report.oldLog().map(Path::toString).orElse(null));
    }

    private void print(String id, RecoveryReport report, String ofOthers) {
        PrintStream out = streams.out();
        out.println("node        " + id);
        out.println("history     " + report.history());
        out.println("last entry  " + lastEntry(report));
        out.println("published   " + (report.filesIndex() < 0 ? "unknown" : "up to index " + report.filesIndex()));
        out.println("members     "
                + (report.members().isEmpty() ? "unknown" : Paths.printable(String.join(", ", report.members()))));
        out.println("files       " + report.files() + " (" + Amounts.size(report.bytes()) + ")");
        out.println("missing     " + report.missingFiles());
        report.missing().stream().limit(MAX_LISTED).forEach(path -> out.println("  " + path));
        if (report.missingFiles() > MAX_LISTED) {
            out.println("  and " + (report.missingFiles() - MAX_LISTED) + " more; --json lists the first "
                    + report.missing().size());
        }
        report.warnings().forEach(warning -> out.println("Warning: " + Paths.printable(warning)));
        out.println(report.oldLog()
                .map(old -> id + " is the only member now, under a new history. Start it, and let the others join"
                        + " without " + ofOthers + ". The old log is in " + old)
                .orElse("Nothing was changed. Among the survivors of one history, choose the highest term, then the"
                        + " highest index, unless another one has published up to a higher index. Repeat this command"
                        + " with --force on that node only"));
    }

    private static String lastEntry(RecoveryReport report) {
        if (report.lastIndex() < 0) {
            return "none";
        }
        return "term " + report.lastTerm() + ", index " + report.lastIndex()
                + (report.commitIndex() < report.lastIndex()
                        ? " (known to be committed up to " + report.commitIndex() + "; the rest takes effect too)"
                        : "");
    }
}
