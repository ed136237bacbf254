package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.membership.Standing.Kind;
import io.filereplication.status.MemberLog;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The state of this node's Raft log, from which its {@link Standing} follows. Each state has its transitions in {@link #next}.
 *
 * <pre>
 *   Unopened → Bootstrapping → Open
 *       │            ↓          ↓      Unopened also leads to Open directly
 *       └─────────→ Lost ←──────┘
 * </pre>
 *
 * <p>A node has two witnesses of a loss: its {@link LogWitness}, and the other members, who know its last writer session.
 *
 * <p>Any thread may read a state. One thread at a time calls {@link #next}.
 */
sealed interface LogState {
    Standing standing();

    default boolean is(Kind kind) {
        return standing().is(kind);
    }

    /** Null while the state is {@link Unopened}. */
    @Nullable
    LocalLog log();

    /** Returns the state that follows from these facts, which may be this one. */
    LogState next(Facts facts);

    /**
     * The input of a transition.
     *
     * @param isCurrent true once this process has applied everything that was committed before it started
     * @param response null unless a member has just described its log
     * @param mismatch see {@link LogIdentity#mismatch}
     */
    record Facts(
            LocalLog log,
            long nanos,
            boolean isCurrent,
            @Nullable Response response,
            Optional<String> mismatch) {}

    record Response(NodeId member, MemberLog log) {}

    /**
     * The facts of the moment at which Ratis opened the log.
     *
     * @param index the last entry that the log or its record had
     * @param formerHistory the history in the record, or null
     * @param timeout the time that the members have to respond to a bootstrap
     * @param keepsId returns true if the node may keep its id after the loss that this member proves
     */
    record Start(
            NodeId self,
            long nanos,
            long index,
            @Nullable UUID formerHistory,
            Duration timeout,
            Predicate<MemberLog> keepsId) {
        boolean isTimedOut(long now) {
            return now - nanos >= timeout.toNanos();
        }
    }

    /** Ratis has not opened the log yet. {@code enrollment} is null in an application's own server. */
    record Unopened(
            NodeId self, LogWitness witness, @Nullable Enrollment enrollment, Standing standing) implements LogState {
        @Override
        public @Nullable LocalLog log() {
            return null;
        }

        @Override
        public LogState next(Facts facts) {
            Standing found = witness.examine(facts.log());
            if (found.is(Kind.LOST)) {
                return new Lost(facts.log(), found, -1, false);
            }
            return (enrollment == null ? openForApplication(facts, found) : openForNode(enrollment, facts, found))
                    .next(facts);
        }

        /** The application decides if an empty log takes part, so a node that it has started with one keeps its id. */
        private LogState openForApplication(Facts facts, Standing found) {
            boolean wasEmpty = facts.log().isEmpty();
            return new Open(
                    facts.log(), start(facts, Duration.ofNanos(Long.MAX_VALUE), member -> wasEmpty), found, null);
        }

        private LogState openForNode(Enrollment own, Facts facts, Standing found) {
            // A listener has promised nothing, so it keeps its id.
            Start start = start(
                    facts,
                    own.timeout(),
                    member -> own.isListedAsListener() || (own.isListener() && !member.hasVoter(self)));
            if (facts.log().isEmpty() && !own.isListedAsListener()) {
                Bootstrap bootstrap =
                        new Bootstrap(self, own.listed(), own.joins(), own.isListener(), start.formerHistory());
                return new Bootstrapping(facts.log(), start, bootstrap, standing);
            }
            // The record begins when a listener has caught up, so a restart during its first replay keeps it from
            // voting.
            boolean isNewListener = own.isListener() && found.is(Kind.VOTING) && witness.formerIndex() < 0;
            return new Open(facts.log(), start, isNewListener ? Bootstrap.NEW_LISTENER : found, null);
        }

        private Start start(Facts facts, Duration timeout, Predicate<MemberLog> keepsId) {
            long index = Math.max(facts.log().lastEntry().getIndex(), witness.formerIndex());
            return new Start(self, facts.nanos(), index, witness.formerHistory(), timeout, keepsId);
        }
    }

    /** The log is empty, and {@link Bootstrap} decides anew with each response. The standing is {@code WAITING}, {@code ABSENT} or {@code VOTING}. */
    record Bootstrapping(LocalLog log, Start start, Bootstrap bootstrap, Standing standing) implements LogState {
        @Override
        public LogState next(Facts facts) {
            // A sole voter writes its first entry without an RPC, also while it must wait.
            if (!log.isEmpty() && !standing.is(Kind.WAITING)) {
                return new Open(log, start, bootstrap.afterFirstEntry(), null);
            }
            Response response = facts.response();
            if (response != null) {
                bootstrap.add(response.member(), response.log());
            }
            Standing decided = bootstrap.decide(start.isTimedOut(facts.nanos()));
            if (decided.is(Kind.LOST)) {
                return new Lost(log, decided, -1, true);
            }
            Problem why = decided.problem();
            if (decided.is(Kind.WAITING) && why != null && facts.mismatch().isPresent()) {
                decided = new Standing(
                        Kind.WAITING,
                        new Problem(
                                why.code(),
                                why.facts(),
                                why.sentence() + ". " + facts.mismatch().get()));
            }
            return new Bootstrapping(log, start, bootstrap, decided);
        }
    }

    /**
     * The log accepts entries. The standing is {@code VOTING} or {@code RECOVERING}.
     *
     * <p>A node that is behind its record gets its term back from the record, and recovers. If only a member knows of the loss, the node does not
     * know its votes, and is {@link Lost}.
     *
     * @param removedBy a member whose group does not contain this node any more, or null
     */
    record Open(
            LocalLog log,
            Start start,
            Standing standing,
            @Nullable NodeId removedBy) implements LogState {
        @Override
        public LogState next(Facts facts) {
            UUID history = log.history();
            NodeId remover = log.hasLeader() ? null : removedBy;
            MemberLog member =
                    facts.response() == null ? null : facts.response().log();
            if (member != null && !log.isEmpty() && (history == null || member.fits(history.toString()))) {
                if (!facts.isCurrent() && member.requesterIndex() > Math.max(start.index(), log.commitIndex())) {
                    return start.keepsId().test(member)
                            ? new Open(log, start, recovering(member), remover)
                            : lost(member);
                }
                if (history != null && member.hasLeader() && !log.hasLeader()) {
                    remover = member.members().contains(start.self()) ? null : member.id();
                }
            }
            // An open session proves that a leader, which the others have elected, has sent all its entries.
            boolean isOtherLog =
                    history != null && start.formerHistory() != null && !history.equals(start.formerHistory());
            boolean hasRecovered = standing.is(Kind.RECOVERING) && (facts.isCurrent() || isOtherLog);
            return new Open(log, start, hasRecovered ? Standing.VOTING : standing, remover);
        }

        private Standing recovering(MemberLog member) {
            return new Standing(
                    Kind.RECOVERING,
                    Code.LOG_ROLLED_BACK.problem("The Raft directory is older than it was: " + start.self()
                            + " had entry " + member.requesterIndex()
                            + ". This node does not vote until a leader has brought it up to date"));
        }

        private Lost lost(MemberLog member) {
            String reason = "The Raft directory is older than it was: its log ends at entry " + start.index() + ", but "
                    + start.self() + " had entry " + member.requesterIndex() + ", as " + member.id()
                    + " confirms. A node that lost a part of its log must not vote again: "
                    + Standing.newId(start.self());
            return new Lost(log, Standing.lost(Code.LOG_DAMAGED, start.self(), reason), member.requesterIndex(), false);
        }
    }

    /**
     * The node cannot tell which votes and entries it has promised. This state never ends.
     *
     * @param provenIndex an entry that the log had according to a member, or -1
     */
    record Lost(LocalLog log, Standing standing, long provenIndex, boolean wasBootstrapping) implements LogState {
        @Override
        public LogState next(Facts facts) {
            return this;
        }
    }
}
