package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.fetch.FetchException;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.MemberLog;
import io.filereplication.status.NodeStatus;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Finds the members whose release is too old to exchange files with this node. Their Raft messages still pass, because
 * the group could otherwise lose its quorum in the middle of an upgrade.
 *
 * <p>A member names its version of the wire protocol when it describes its log. Release 1.3.0 is supported, but names
 * none, so a handshake decides in all doubtful cases.
 *
 * <p>Thread-safe. Never blocks.
 */
public final class OldMembers {
    /** Makes a handshake on a member's data port. Blocks. */
    @FunctionalInterface
    public interface Handshake {
        void test(NodeId member) throws FetchException, InterruptedException;
    }

    private enum Verdict {
        SUPPORTED,
        TOO_OLD
    }

    private final Supplier<Set<NodeId>> members;
    private final Handshake handshake;
    private final Executor worker;
    private final Map<NodeId, Verdict> verdicts = new ConcurrentHashMap<>();
    private final Set<NodeId> testing = ConcurrentHashMap.newKeySet();

    public OldMembers(Supplier<Set<NodeId>> members, Handshake handshake, Executor worker) {
        this.members = members;
        this.handshake = handshake;
        this.worker = worker;
    }

    /** Takes the result of each request for a member's log. {@code reply} is null after a failure. */
    public void onResult(NodeId member, @Nullable MemberLog reply) {
        Set<NodeId> current = members.get();
        verdicts.keySet().retainAll(current);
        if (reply == null) {
            verdicts.remove(member, Verdict.SUPPORTED); // It may return with an older release.
        } else if (!reply.mayBeTooOld()) {
            verdicts.remove(member);
        } else if (current.contains(member) && verdicts.get(member) != Verdict.SUPPORTED && testing.add(member)) {
            worker.execute(() -> test(member));
        }
    }

    private void test(NodeId member) {
        try {
            handshake.test(member);
            verdicts.put(member, Verdict.SUPPORTED);
        } catch (FetchException e) {
            if (e.kind() == FetchException.Kind.UNSUPPORTED_VERSION) {
                verdicts.put(member, Verdict.TOO_OLD);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // The group is closing.
        } finally {
            testing.remove(member);
        }
    }

    /** Returns true if the member was too old when it last replied. */
    boolean contains(NodeId member) {
        return verdicts.get(member) == Verdict.TOO_OLD;
    }

    /**
     * Replaces the replies of old members with silence. Such a member may omit what speaks against a change of the
     * voters, such as a doubt about its storage root.
     */
    public Map<NodeId, MemberAnswer<NodeStatus>> asSilent(Map<NodeId, MemberAnswer<NodeStatus>> replies) {
        Map<NodeId, MemberAnswer<NodeStatus>> counted = new TreeMap<>(replies);
        counted.replaceAll((member, reply) ->
                contains(member) ? new MemberAnswer.Silent<>("its release is too old: upgrade it") : reply);
        return counted;
    }

    public Optional<Problem> problem() {
        List<NodeId> old =
                members.get().stream().filter(this::contains).sorted().toList();
        if (old.isEmpty()) {
            return Optional.empty();
        }
        String names = LogIdentity.names(old);
        return Optional.of(Code.MEMBER_TOO_OLD
                .problem("The release of " + names + " is older than 1.3.0, and cannot exchange files with this node:"
                        + " upgrade " + names)
                .with("members", old));
    }
}
