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
 * The state of this node's Raft log, from which its {@link Standing} follows. Each state has its transitions in
 * {@link #next}.
 *
 * <pre>
 *   Unopened → Bootstrapping → Open
 *       │            ↓          ↓      Unopened also leads to Open directly
 *       └─────────→ Lost ←──────┘
 * </pre>
 *
 * <p>A node detects lost log entries in two ways: from its own {@link LogWitness}, and from the other members, which
 * know its last writer session.
 *
 * <p>Any thread may read a state. One thread at a time calls {@link #next}.
 */
sealed interface LogState {
    Standing standing();

    default boolean is(Kind kind) {
        return standing().is(kind);
    }

    /** Returns the Raft log, or null while the state is {@link Unopened}. */
    @Nullable
    LocalLog log();

    /** Returns the next state for the given inputs, or this state if nothing changes. */
    LogState next(Facts facts);

    /**
     * The input of a transition.
     *
     * @param isCurrent true once this process has applied everything that was committed before it started
     * @param isReplaying true during the {@link FirstReplay}, which a restart does not end
     * @param response null unless a member has just described its log
     * @param mismatch see {@link LogIdentity#mismatch}
     */
    record Facts(
            LocalLog log,
            long nanos,
            boolean isCurrent,
            boolean isReplaying,
            @Nullable Response response,
            Optional<String> mismatch) {
        boolean isNewLog() {
            return log.isEmpty() || isReplaying;
        }
    }

    record Response(NodeId member, MemberLog log) {}

    /**
     * The values that were captured when Ratis opened the log.
     *
     * @param index the last index in the log or in the {@link LogWitness}, whichever is higher
     * @param formerHistory the history that the {@link LogWitness} has recorded, or null
     * @param isNewLog true if the log was empty, or has not caught up since it was
     * @param fastPolls how long the node may poll the members at short intervals
     * @param keepsId returns true if the node may keep its id even though the given member's response proves that it
     *     lost log entries
     */
    record Start(
            NodeId self,
            long nanos,
            long index,
            @Nullable UUID formerHistory,
            boolean isNewLog,
            Duration fastPolls,
            Predicate<MemberLog> keepsId) {
        boolean pollsFast(long now) {
            return now - nanos < fastPolls.toNanos();
        }
    }

    /**
     * Ratis has not opened the log yet. {@code enrollment} is null in an application's own server. The standing is
     * {@code LOST} if the log has failed the {@link OwnerCheck}.
     */
    record Unopened(
            NodeId self, LogWitness witness, @Nullable Enrollment enrollment, Standing standing) implements LogState {
        private static final Duration FAST_POLLS = Duration.ofSeconds(30);

        @Override
        public @Nullable LocalLog log() {
            return null;
        }

        @Override
        public LogState next(Facts facts) {
            Standing initialStanding = standing.is(Kind.LOST) ? standing : witness.examine(facts.log());
            if (initialStanding.is(Kind.LOST)) {
                return new Lost(facts.log(), initialStanding, -1, false);
            }
            return (enrollment == null
                            ? openForApplication(facts, initialStanding)
                            : openForNode(enrollment, facts, initialStanding))
                    .next(facts);
        }

        /**
         * Opens the log in an application's own server, without a bootstrap check. If the application started the node
         * with an empty log, the node keeps its id even if a member proves that it had entries before. That also holds
         * after a restart, until the log has caught up.
         */
        private LogState openForApplication(Facts facts, Standing initialStanding) {
            boolean wasEmpty = facts.isNewLog();
            return new Open(
                    facts.log(),
                    start(facts, Duration.ofNanos(Long.MAX_VALUE), member -> wasEmpty),
                    initialStanding,
                    null);
        }

        private LogState openForNode(Enrollment settings, Facts facts, Standing initialStanding) {
            // A listener never counts towards a quorum, so it may keep its id after it has lost log entries.
            Start start = start(
                    facts,
                    FAST_POLLS,
                    member -> settings.isListedAsListener() || (settings.isListener() && !member.hasVoter(self)));
            if (facts.log().isEmpty() && !settings.isListedAsListener()) {
                Bootstrap bootstrap = new Bootstrap(settings, start.formerHistory());
                return new Bootstrapping(facts.log(), start, bootstrap, standing);
            }
            // A listener first records its log position when it has caught up. Without a recorded position, it was
            // restarted during its first replay, and must still abstain.
            boolean isNewListener =
                    settings.isListener() && initialStanding.is(Kind.VOTING) && witness.formerIndex() < 0;
            return new Open(facts.log(), start, isNewListener ? Bootstrap.NEW_LISTENER : initialStanding, null);
        }

        private Start start(Facts facts, Duration fastPolls, Predicate<MemberLog> keepsId) {
            long index = Math.max(facts.log().lastEntry().getIndex(), witness.formerIndex());
            return new Start(self, facts.nanos(), index, witness.formerHistory(), facts.isNewLog(), fastPolls, keepsId);
        }
    }

    /**
     * The log is empty, and {@link Bootstrap} re-evaluates the standing after each response. The standing is
     * {@code WAITING}, {@code ABSENT} or {@code VOTING}.
     */
    record Bootstrapping(LocalLog log, Start start, Bootstrap bootstrap, Standing standing) implements LogState {
        @Override
        public LogState next(Facts facts) {
            // A WAITING node keeps waiting even if its log gets an entry. The entry does not show that the members have
            // accepted the node: if it is the only voter, Ratis elects it and appends an entry without any RPC.
            if (!log.isEmpty() && !standing.is(Kind.WAITING)) {
                return new Open(log, start, bootstrap.afterFirstEntry(), null);
            }
            Response response = facts.response();
            if (response != null) {
                bootstrap.add(response.member(), response.log());
            }
            Standing decided = bootstrap.decide();
            if (decided.is(Kind.LOST)) {
                return new Lost(log, decided, -1, true);
            }
            Problem problem = decided.problem();
            if (decided.is(Kind.WAITING) && problem != null && facts.mismatch().isPresent()) {
                decided = new Standing(
                        Kind.WAITING,
                        new Problem(
                                problem.code(),
                                problem.facts(),
                                problem.sentence() + ". " + facts.mismatch().get()));
            }
            return new Bootstrapping(log, start, bootstrap, decided);
        }
    }

    /**
     * The log accepts entries. The standing is {@code VOTING} or {@code RECOVERING}.
     *
     * <p>If the {@link LogWitness} detects lost entries, it also restores the term, so the node can recover. If only
     * another member detects the loss, the node cannot know how it has voted, and becomes {@link Lost}.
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
                if (!facts.isCurrent() && provesLoss(member)) {
                    return start.keepsId().test(member)
                            ? new Open(log, start, recovering(member), remover)
                            : lost(member);
                }
                if (history != null && member.hasLeader() && !log.hasLeader()) {
                    remover = member.members().contains(start.self()) ? null : member.id();
                }
            }
            // Recovery ends when this node has caught up with a leader that the others elected, or when the log has a
            // new history, to which the lost entries do not belong.
            boolean hasNewHistory =
                    history != null && start.formerHistory() != null && !history.equals(start.formerHistory());
            boolean hasRecovered = standing.is(Kind.RECOVERING) && (facts.isCurrent() || hasNewHistory);
            return new Open(log, start, hasRecovered ? Standing.VOTING : standing, remover);
        }

        /**
         * No quorum relies on the earlier log of a node that was removed. That node must vote as soon as it is added
         * again, which can be before it is current.
         */
        private boolean provesLoss(MemberLog member) {
            boolean isBeingAdded = start.isNewLog() && !member.members().contains(start.self());
            return !isBeingAdded && member.requesterIndex() > Math.max(start.index(), log.commitIndex());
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
     * The node no longer knows which votes it has granted and which entries it has acknowledged. This state is final.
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
