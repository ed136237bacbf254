package io.filereplication.node.command;

import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.CatchUpProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.pull.PullNumber;
import io.filereplication.pull.PullerStats;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;

/** Starts a catch-up scan of the manifest. Optionally waits until no file is missing. */
record CatchUpRequest(ReplicatedGroup group, Conversation conversation) {

    DoneProto execute(CatchUpProto request) throws IOException, InterruptedException, CommandFailure {
        PullerStats before = group.pullStats();
        // A scan that is already running may have passed the relevant entries, so only the next scan counts. The
        // running scan may also have been aborted long ago, which the counters do not show. So another scan is
        // requested when the first one has finished.
        boolean runs = before.get(PullNumber.CATCH_UP_STARTED_AT) > before.get(PullNumber.CATCH_UP_COMPLETED_AT);
        long wanted = before.get(PullNumber.CATCH_UP_SCANS) + (runs ? 2 : 1);
        boolean requestedAgain = !runs;
        group.runCatchUp();
        if (request.getWaitMillis() == 0) {
            return Conversation.done(ExitCode.OK, totals(before, group.pullStats()));
        }
        Deadline deadline = conversation.deadline(Duration.ofMillis(request.getWaitMillis()));
        while (true) {
            PullerStats now = group.pullStats();
            boolean scanned = now.get(PullNumber.CATCH_UP_SCANS) >= wanted;
            if (!requestedAgain && now.get(PullNumber.CATCH_UP_SCANS) > before.get(PullNumber.CATCH_UP_SCANS)) {
                group.runCatchUp();
                requestedAgain = true;
            }
            if (scanned && group.fullyCaughtUp() && now.get(PullNumber.MISSING) == 0) {
                return Conversation.done(ExitCode.OK, totals(before, now));
            }
            if (deadline.isOver()) {
                throw ExitCode.TIMED_OUT.because(now.get(PullNumber.MISSING) + " files are still missing"
                        + (scanned ? "" : ", and the scan has not finished")
                        + ": 'fr status' shows why. The node continues by itself");
            }
            if (scanned) {
                conversation.progress("pulling, files missing", now.get(PullNumber.MISSING), 0, false);
            } else {
                conversation.progress(
                        "scanning",
                        runs ? 0 : now.get(PullNumber.CATCH_UP_ENTRIES_SCANNED),
                        group.manifest().count(),
                        false);
            }
            conversation.pause();
        }
    }

    private static Map<String, Long> totals(PullerStats before, PullerStats now) {
        Map<String, Long> totals = new LinkedHashMap<>();
        totals.put("scanned", now.get(PullNumber.CATCH_UP_ENTRIES_SCANNED));
        totals.put("pulled", now.get(PullNumber.PULLED) - before.get(PullNumber.PULLED));
        totals.put("pulled_bytes", now.get(PullNumber.PULLED_BYTES) - before.get(PullNumber.PULLED_BYTES));
        totals.put("missing", now.get(PullNumber.MISSING));
        return totals;
    }
}
