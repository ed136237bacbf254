package io.filereplication.cli.cluster;

import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.MemberProto;
import io.filereplication.node.control.proto.ControlProtocol.MembersProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "status",
        description = {
            "Shows whether the group accepts writes, and the state of each member, including its lag, missing files and problems.",
            "LAG is the number of log entries that a member has not applied yet. OLDEST is how long its oldest missing file has been missing.",
            "TRASH is the size of the deleted and replaced files that a member can restore, and the age of the oldest one.",
            "A member reports failing writes after 10 to 20 s, and only while clients write to it.",
            "In JSON, writable and spare_voters replace the first line; during a membership change, only"
                    + " the new voters count. writable is null if late replies leave it open."
                    + " group_id is the UUID that a program needs to join the group."
                    + " problem_details has the code, facts, sentence and runbook anchor of each problem, and trash"
                    + " has files, size_bytes, oldest_age_ms, max_bytes and early_files."
        })
public final class StatusCommand extends ControlCommand {
    private static final long PAUSE_MILLIS = 100;
    private static final String CLEAR = "\u001b[H\u001b[J";

    @Option(
            names = {"-w", "--watch"},
            arity = "0..1",
            fallbackValue = "2s",
            paramLabel = "DURATION",
            description = "Refreshes the output until it is stopped, by default every ${FALLBACK-VALUE}.")
    private @Nullable Duration watch;

    @Option(names = "--local", description = "Shows only this node, without contacting the other members.")
    private boolean local;

    @Option(
            names = "--check",
            description =
                    "Exits with 8 unless every listed member responds, applies the log, is caught up and has no problem.")
    private boolean check;

    @Option(
            names = "--timeout",
            paramLabel = "DURATION",
            defaultValue = "2s",
            description =
                    "How long to wait for the other members, and for those that are behind; default: ${DEFAULT-VALUE}.")
    private Duration timeout = Duration.ofSeconds(2);

    public StatusCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure, InterruptedException {
        if (watch == null) {
            StatusOutput status = pollUntilApplied();
            show(status);
            streams.requireWritten();
            return (!check || status.group().isHealthy() ? ExitCode.OK : ExitCode.NOT_WELL).number();
        }
        StatusOutput status = poll(-1);
        clear();
        show(status);
        // An error means that nobody reads the output any more.
        while (!streams.out().checkError()) {
            TimeUnit.MILLISECONDS.sleep(watch.toMillis());
            status = refresh(status);
        }
        return ExitCode.OK.number();
    }

    /**
     * Polls until all members have applied the present commit index, or until the timeout. A member that makes no
     * progress is then reported.
     */
    private StatusOutput pollUntilApplied() throws CommandFailure, InterruptedException {
        long end = System.nanoTime() + timeout.toNanos();
        StatusOutput status = poll(-1);
        long due = status.group().committedIndex();
        while (!status.group().hasApplied(due) && System.nanoTime() - end < 0) {
            TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
            status = poll(due);
        }
        return status;
    }

    /** Polls again. The watch continues if the node is unreachable, because the user may be waiting for its restart. */
    private StatusOutput refresh(StatusOutput before) {
        try {
            StatusOutput status = poll(before.group().committedIndex());
            clear();
            show(status);
            return status;
        } catch (CommandFailure e) {
            clear();
            streams.notice(e.getMessage());
            return before;
        }
    }

    private void clear() {
        if (streams.terminal() && !output.json) {
            Streams.unfiltered(streams.out()).print(CLEAR);
            streams.out().flush();
        }
    }

    private void show(StatusOutput status) {
        status.lines(output.json).forEach(streams::result);
        streams.out().flush();
    }

    private StatusOutput poll(long due) throws CommandFailure {
        List<MemberProto> replies = new ArrayList<>();
        MembersProto.Builder members =
                MembersProto.newBuilder().setWaitMillis(local ? 0 : Math.max(1, timeout.toMillis()));
        DoneProto done =
                node.run(RequestProto.newBuilder().setStatus(members), reply -> replies.add(reply.getMember()));
        return StatusOutput.of(replies, due).titled(done.getGroup(), done.getGroupId(), !local);
    }
}
