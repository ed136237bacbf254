package io.filereplication.cli.change;

import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.RegisteredFiles.Name;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.node.control.proto.ControlProtocol.FindingProto;
import io.filereplication.node.control.proto.ControlProtocol.RegisterProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

@Command(
        name = "register",
        description = {
            "Registers files that are already in the node's storage root, without copying them. Each file is a separate change.",
            "Registered paths are skipped, so you can repeat an interrupted command. The files become read-only under all their hard links. The exit code is 3 if a file could not be registered, if PATH does not exist, or if a PATH without a final '/' has no file.",
            "The node's user must be able to link, replace and delete the files."
        })
public final class RegisterCommand extends ControlCommand {
    @Parameters(
            paramLabel = "PATH",
            description =
                    "A file, or a directory such as 'sales/'; '' selects all files. Paths are relative to the storage root.")
    private String prefix = "";

    @Mixin
    private final AttributesOption attributes = new AttributesOption();

    public RegisterCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure {
        if (prefix.startsWith("/")) {
            throw ExitCode.USAGE.because(
                    "No path begins with '/': give the part of " + prefix + " below the node's storage root");
        }
        boolean isName = !prefix.isEmpty() && !Name.of(prefix).isDirectory();
        var register =
                RegisterProto.newBuilder().setPrefix(prefix).setIsName(isName).putAllAttributes(attributes.all());
        int code = run(RequestProto.newBuilder().setRegister(register), this::print, this::sentence);
        streams.requireWritten();
        return code;
    }

    private void print(FindingProto finding) {
        Json json = Json.of("path", finding.getPath().toStringUtf8()).put("reason", finding.getOutcome());
        report(
                json,
                Paths.printable(finding.getPath()) + " is not registered: " + Paths.printable(finding.getOutcome()));
    }

    private String sentence(Map<String, Long> totals) {
        long registered = totals.getOrDefault("registered", 0L);
        long failed = totals.getOrDefault("failed", 0L);
        return registered + (registered == 1 ? " file is" : " files are") + " newly registered"
                + (failed > 0 ? ", " + failed + " could not be registered" : "")
                + (registered + failed == 0
                        ? ": there is no unregistered file in '" + prefix
                                + "'. Paths are relative to the node's storage root"
                        : "");
    }
}
