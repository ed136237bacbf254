package io.filereplication.node.command;

import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.Problem.Code;
import io.filereplication.fetch.WriteQuorum.Progress;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.status.GroupOverview;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.WriteOutlook;
import io.filereplication.time.Deadline;
import io.filereplication.write.Writes;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;

/**
 * Waits for a future that depends on the cluster. After a few seconds without progress, sends the reason to the
 * command.
 */
final class ClusterWait {
    private static final Duration SILENCE = Duration.ofSeconds(3);
    private static final Duration MEMBER_TIMEOUT = Duration.ofSeconds(2);
    private static final String NOT_A_MEMBER =
            "Waiting for a group to add this node, which is not a member: see 'fr status'";

    private final ReplicatedGroup group;
    private final Conversation conversation;
    private String lastReason = "";
    private long reportedBytes;

    ClusterWait(ReplicatedGroup group, Conversation conversation) {
        this.group = group;
        this.conversation = conversation;
    }

    /** Returns the number of finished steps, and may report it as progress. */
    @FunctionalInterface
    interface Steps {
        long done() throws IOException;
    }

    /** Waits until this node has applied everything that is committed. For a command that has done nothing yet. */
    void awaitCurrent() throws InterruptedException, IOException, CommandFailure {
        try {
            var _ = await(group.files().awaitCurrent());
        } catch (ExecutionException e) {
            throw FailureTranslator.of(e);
        }
    }

    /** Commits the change, and meanwhile reports the bytes that the other members have received. */
    List<FileEntry> commit(FileChange change) throws InterruptedException, ExecutionException, IOException {
        List<FileEntry> entries = await(change.commitAsync(), () -> report(Writes.progress(change)));
        if (reportedBytes > 0) {
            var _ = report(Writes.progress(change)); // completes the bar
        }
        return entries;
    }

    private long report(Progress progress) throws IOException {
        if (progress.doneBytes() != reportedBytes && progress.totalBytes() > PrefixDigests.CHUNK_BYTES) {
            reportedBytes = progress.doneBytes();
            conversation.progress("replicating", progress.doneBytes(), progress.totalBytes(), true);
        }
        return progress.doneBytes();
    }

    /** Returns the result of {@code future}, which the cluster completes. */
    <T> T await(CompletableFuture<T> future) throws InterruptedException, ExecutionException, IOException {
        return await(future, () -> 0);
    }

    /** Waits without a timeout, and reports the reason whenever {@code steps} stop growing. */
    <T> T await(CompletableFuture<T> future, Steps steps) throws InterruptedException, ExecutionException, IOException {
        long last = 0;
        Deadline silence = conversation.deadline(SILENCE);
        while (true) {
            try {
                return future.get(Conversation.PROGRESS_INTERVAL.toMillis(), TimeUnit.MILLISECONDS);
            } catch (TimeoutException e) {
                long now = steps.done();
                if (now != last) {
                    last = now;
                    silence = conversation.deadline(SILENCE);
                } else if (silence.isOver()) {
                    explain();
                    silence = conversation.deadline(SILENCE);
                }
            }
        }
    }

    private void explain() throws InterruptedException, ExecutionException, IOException {
        NodeStatus here = group.members().here();
        Map<NodeId, MemberAnswer<NodeStatus>> replies =
                group.members().nodes(MEMBER_TIMEOUT).get();
        Set<NodeId> strangers =
                replies.keySet().stream().filter(group::hasOtherHistory).collect(Collectors.toSet());
        Set<NodeId> slow = group.members().slow();
        GroupOverview group = new GroupOverview(replies, strangers, slow, -1);
        List<NodeId> silent = here.members().stream()
                .filter(member -> !member.isListener() && !group.nodes().containsKey(member.id()))
                .map(NodeStatus.Member::id)
                .toList();
        boolean isBlocked = here.problemDetails().stream().anyMatch(problem -> problem.code() == Code.PATH_BLOCKED);
        String reason = here.members().isEmpty() || group.isExcluded(here)
                ? NOT_A_MEMBER
                : reason(WriteOutlook.of(group), silent, here.leader() != null, isBlocked);
        if (!reason.equals(lastReason)) {
            lastReason = reason;
            conversation.notice(reason);
        }
    }

    /** For example "Waiting for a majority of the 3 voters: n2, n3 do not answer". */
    static String reason(WriteOutlook writes, List<NodeId> silent, boolean hasLeader, boolean isBlocked) {
        String what = "Waiting for other members to copy the files";
        if (!writes.reachesQuorum()) {
            what = "Waiting for a majority of the " + writes.voters() + " voters";
        } else if (!hasLeader) {
            what = "Waiting for a leader";
        } else if (isBlocked) {
            what =
                    "Waiting for a path that is blocked on this node (see 'fr status'), or for other members to copy the files";
        }
        if (silent.isEmpty()) {
            return what;
        }
        String names = silent.stream().map(NodeId::value).collect(Collectors.joining(", "));
        return what + ": " + names + (silent.size() == 1 ? " does" : " do") + " not answer"
                + (writes.slow() > 0 ? " in time" : "");
    }
}
