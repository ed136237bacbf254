package io.filereplication.cli.cluster;

import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.proto.ControlProtocol.CatchUpProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.time.Duration;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "catch-up",
        description = {
            "Makes this node scan for missing files immediately, and fetch them.",
            "The command waits until no file is missing."
        })
public final class CatchUpCommand extends ControlCommand {
    @Option(
            names = "--wait",
            paramLabel = "DURATION",
            defaultValue = "10m",
            description = "How long to wait; 0 does not wait; default: ${DEFAULT-VALUE}.")
    private Duration wait = Duration.ofMinutes(10);

    public CatchUpCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure {
        CatchUpProto.Builder catchUp = CatchUpProto.newBuilder().setWaitMillis(wait.toMillis());
        return run(RequestProto.newBuilder().setCatchUp(catchUp), finding -> {}, this::sentence);
    }

    private String sentence(Map<String, Long> totals) {
        return wait.isZero()
                ? "The scan was requested; 'fr status' shows the missing files"
                : "Caught up: " + totals.getOrDefault("scanned", 0L) + " entries scanned, "
                        + totals.getOrDefault("pulled", 0L) + " files of "
                        + Amounts.size(totals.getOrDefault("pulled_bytes", 0L)) + " pulled";
    }
}
