package io.filereplication.plugin;

import io.filereplication.beside.Following;
import io.filereplication.beside.LocalGroup;
import io.filereplication.beside.Step;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Reasons;
import io.filereplication.membership.GroupMembers;
import io.filereplication.membership.Succession.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import org.apache.ratis.protocol.RaftPeer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes the change of a {@link Step.Change} on the leader of a file group, with the safe steps of {@link MemberChange}.
 *
 * @param onWaiting gets the reason for each wait
 */
record MemberReconciler(GroupParts parts, Step.Change change, Consumer<String> onWaiting) {
    private static final Logger LOG = LoggerFactory.getLogger(MemberReconciler.class);
    /** Each attempt ends the round, which expires running puts. So a change waits for as long as it is wanted. */
    private static final Duration TIMEOUT = Duration.ofDays(1);

    /** See {@link LocalGroup#follow}. */
    String run() throws InterruptedException {
        List<String> reasons = new ArrayList<>();
        MemberChange.Group group = parts.newRatisGroup();
        for (RaftPeer peer : Following.plan(change, RaftIds.peerId(parts.context.self()))) {
            try {
                change(group, parts.members().where(peer));
                return "";
            } catch (IOException | IllegalArgumentException | CompletionException e) {
                reasons.add("The file group cannot follow the change of " + peer.getId() + ": " + Reasons.of(e));
            }
        }
        return String.join(". ", reasons);
    }

    /** Gives {@code peer} the role that it has in the application's group, or removes it. */
    private void change(MemberChange.Group group, RaftPeer peer) throws IOException, InterruptedException {
        boolean leaves = change.wanted().find(peer.getId()) == null;
        if (!leaves && RaftIds.nodeId(peer).equals(parts.context.self())) {
            // Ratis would let a leader that becomes a listener go on leading.
            RaftPeer successor = Collections.max(
                    change.wanted().voters(),
                    Comparator.comparingInt(
                            voter -> Objects.requireNonNull(change.present().find(voter.getId()))
                                    .getPriority()));
            parts.leadership
                    .transferTo(RaftIds.nodeId(successor), Reason.LEAVING)
                    .join();
            return;
        }
        if (!leaves) {
            group.check(peer); // so that a server that cannot join does not hold up the next one
        }
        new MemberChange(group, parts.context.scheduler())
                .whileWaiting(reason -> onWaiting.accept("The change of " + peer.getId() + " is " + reason))
                .follow(
                        peer.getId(),
                        members -> leaves
                                ? members.without(peer.getId())
                                : members.without(peer.getId())
                                        .withInPlace(peer, GroupMembers.atAddressOf(peer, members.all())),
                        TIMEOUT);
        parts.context
                .log()
                .info(LOG, "{} {}, as the application's group did", leaves ? "removed" : "added", peer.getId());
    }
}
