package io.filereplication.beside;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.membership.GroupMembers;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftConfiguration;
import org.jspecify.annotations.Nullable;

/** The state of one group as other threads read it. Immutable. */
public final class Summary {
    private static final GroupMembers NOBODY = Replica.STARTING.members();
    /** The summary of a group that the owner does not have. */
    static final Summary NONE = new Summary(false, null);

    private final boolean hasApplication;
    private final boolean startsAlone;
    private final @Nullable UUID history;
    /** The log of the application's group, while only the servers in it may give this one a history. */
    private final @Nullable ApplicationLog wholeLog;

    private final Optional<Problem> wait;
    /** Present while this server stays without the application's group, or while a member has declined the files. */
    private final Optional<Problem> stay;

    private final Optional<Problem> closedApplication;
    private final Following.Difference difference;
    /** The index of the application's configuration that this server had at that time. */
    private final long index;

    private final String wayOut;

    /** The summary of a group that has not been inspected yet. */
    Summary(boolean hasApplication, @Nullable UUID history) {
        this.hasApplication = hasApplication;
        this.startsAlone = hasApplication;
        this.history = history;
        this.wholeLog = null;
        this.wait = Optional.empty();
        this.stay = Optional.empty();
        this.closedApplication = Optional.empty();
        this.difference = new Following.Difference(NOBODY, NOBODY);
        this.index = Long.MAX_VALUE;
        this.wayOut = "";
    }

    /**
     * @param obstacle the reason why this leader's change of members makes no progress, or an empty string
     * @param before supplies the findings that need a survey, until the next one has ended
     */
    Summary(Facts facts, @Nullable String reasonToWait, String obstacle, Summary before) {
        Replica own = facts.local().application();
        Replica files = facts.local().files();
        boolean hasSurvey = facts.survey() != null;
        hasApplication = own != null;
        startsAlone = reasonToWait == null && !facts.isLeaving() && facts.hasLogOfGroup();
        history = facts.record().ownsFiles() ? facts.record().history() : null;
        wholeLog = history == null ? facts.wholeLog().orElse(null) : null;
        index = own == null ? Long.MAX_VALUE : own.index();
        difference = files == null ? new Following.Difference(NOBODY, NOBODY) : Following.difference(facts);
        wayOut = wayOut(facts, obstacle);
        wait = reasonToWait != null
                ? Optional.of(Code.AWAITING_GROUP.problem("The files beside " + facts.id() + " wait " + reasonToWait))
                : before.wait.filter(earlier -> files == null);
        if (facts.isLeaving() && facts.local().parts() != LocalGroup.Parts.CLOSED) {
            stay = hasSurvey ? Departure.reasonToServe(facts).map(reason -> stay(facts, reason, wayOut)) : before.stay;
        } else {
            stay = Following.declining(facts).isEmpty() || difference.exists()
                    ? Optional.empty()
                    : Optional.of(Code.MEMBERS_DIFFER
                            .problem(wayOut)
                            .with("keep", List.of())
                            .with(
                                    "missing",
                                    Following.declining(facts).stream()
                                            .map(RaftPeer::getId)
                                            .toList()));
        }
        closedApplication = own != null && own.phase() == Replica.Phase.CLOSED && !mayBeRemoved(facts, own)
                ? Optional.of(closed(facts))
                : Optional.empty();
    }

    private static String wayOut(Facts facts, String obstacle) {
        List<RaftPeer> declining = Following.declining(facts);
        if (!declining.isEmpty()) {
            return "The files do not reach all members, because " + Following.declinedBy(declining);
        }
        if (!facts.followsMembers()) {
            return Following.CHANGE_YOURSELF;
        }
        Replica files = facts.local().files();
        boolean hasLeader = Replica.leads(files) || Replica.hasReached(files, Replica.Phase.SETTLED);
        if (files != null && !hasLeader && facts.filesAtLeader().isEmpty()) {
            return Following.withoutLeader("the file group", facts);
        }
        if (Replica.leads(files)
                && facts.survey() != null
                && facts.applicationAtLeader().isEmpty()) {
            return Following.withoutLeader("the application's group", facts);
        }
        return obstacle.isEmpty() ? Following.CHANGING : obstacle;
    }

    private static Problem stay(Facts facts, String reason, String wayOut) {
        return Code.MEMBERS_DIFFER
                .problem(facts.id() + " has left this server, which keeps serving its files until the file group has"
                        + " removed it, because " + reason + ". Do not switch off " + facts.self() + " yet"
                        + (wayOut.equals(Following.CHANGING) ? "" : ". " + wayOut))
                .with("keep", facts.self())
                .with("missing", List.of());
    }

    /**
     * Ratis also closes the group of a removed member, which is not a problem. A member learns of its removal only as
     * the leader or in an election, and a closed group keeps its role.
     */
    private static boolean mayBeRemoved(Facts facts, Replica closed) {
        if (closed.role() != RaftPeerRole.LEADER && closed.role() != RaftPeerRole.CANDIDATE) {
            return false;
        }
        Optional<GroupMembers> confirmed = facts.applicationAtLeader();
        if (confirmed.isPresent() || closed.role() == RaftPeerRole.LEADER) {
            return facts.survey() == null || confirmed.orElse(closed.members()).find(facts.self()) == null;
        }
        // A candidate's configuration may be older than its removal. A voter closes only if a leader tells it to.
        return facts.survey() == null || (!closed.members().voters().isEmpty() && !isListener(facts, closed));
    }

    private static boolean isListener(Facts facts, Replica own) {
        return Trail.ids(own.members().listeners()).contains(facts.self());
    }

    private static Problem closed(Facts facts) {
        return Code.APPLICATION_GROUP_CLOSED.problem("Ratis has closed the application's " + facts.id()
                + " on this server, so its state machine gets no more entries. Find the cause in this server's log,"
                + " fix it, and restart the server");
    }

    /** Returns false from about a second after the application has removed its group. */
    boolean hasApplication() {
        return hasApplication;
    }

    /**
     * Returns false if a leader must not give its history to this server's log, which has none yet. The files of a
     * deleted group can still have a leader, which sends its entries to a former member that has begun a new group with
     * the same id. So a server that knows no history accepts only a leader that its own members or the application's
     * log mention, unless a snapshot hides the start of that log.
     *
     * @param ofLeader the history in the leader's log; empty if it has none
     * @param members those of this server's own configuration of the file group
     * @param isEmpty true if the log has no entry. Otherwise the stored history may be that of an uncommitted entry
     */
    public boolean acceptsLog(RaftPeerId leader, String ofLeader, GroupMembers members, boolean isEmpty) {
        boolean isListed = members.find(leader) != null;
        return history == null
                ? isListed || (members.voters().isEmpty() && (wholeLog == null || wholeLog.mentions(leader)))
                : history.toString().equals(ofLeader) || (isListed && !isEmpty);
    }

    /** The reason why this server is not in the file group, with the way out. */
    public Optional<Problem> waitProblem() {
        return wait;
    }

    /**
     * Present while the two groups have different members.
     *
     * @param newest this server's configuration of the application's group, so that a change shows at once
     */
    public Optional<Problem> membersProblem(@Nullable RaftConfiguration newest) {
        return stay.or(() -> new Following.Difference(wanted(newest), difference.present()).problem(wayOut));
    }

    /** The members of the application's group; none if they are unknown. See {@link #membersProblem}. */
    public GroupMembers wanted(@Nullable RaftConfiguration newest) {
        return newest != null && newest.getLogEntryIndex() > index ? GroupMembers.of(newest) : difference.wanted();
    }

    /**
     * Ratis has closed the application's group here. The server and the files keep running, so nothing else shows it.
     */
    public Optional<Problem> applicationProblem() {
        return closedApplication;
    }

    /** Returns false once an inspection has shown that the file group cannot start from this server's own log. */
    public boolean startsAlone() {
        return startsAlone;
    }
}
