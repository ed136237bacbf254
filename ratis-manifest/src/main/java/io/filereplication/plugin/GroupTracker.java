package io.filereplication.plugin;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.departure.MemberTrail;
import io.filereplication.departure.Referrals;
import io.filereplication.departure.Survey;
import io.filereplication.ids.RaftIds;
import io.filereplication.membership.GroupMembers;
import io.filereplication.time.Backoff;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import io.filereplication.workaround.ConfigurationHistory;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds out where an application's group and its file group are, while they have different members or no leader.
 * Decides when a server without the application's group may stop serving the files, and recalls the servers that have
 * stopped but are needed again. Sends no request while both groups are healthy.
 *
 * <p>Thread-safe. One worker polls.
 */
final class GroupTracker {
    private static final Logger LOG = LoggerFactory.getLogger(GroupTracker.class);
    private static final Duration INTERVAL = Duration.ofSeconds(1);
    /** The pauses before surveys. Most elections end during the first one. */
    private static final Backoff SURVEYS = new Backoff(Duration.ofSeconds(2), Duration.ofSeconds(8));
    /** A shorter stay is part of every removal, and is not logged. */
    private static final Duration USUAL_STAY = Duration.ofMinutes(1);

    private final RaftGroupId ofApplication;
    private final RaftGroupId ofFiles;
    private final RaftPeerId self;
    private final GroupContext context;
    private final MemberTrail trail;
    private final UnaryOperator<RaftPeer> where;
    private final Scheduler time;
    private final AtomicReference<Duty> duty = new AtomicReference<>(new Duty.Beside());
    private volatile Optional<Survey> lastSurvey = Optional.empty();
    private volatile boolean isStranded;

    /** The reason why this server has the file group open. */
    sealed interface Duty {
        /** The server has the application's group. */
        record Beside() implements Duty {}

        /** The application's group has left, and the first survey has not ended yet. */
        record Undecided() implements Duty {}

        /** The files may still need this server. */
        record Needed(String reason, long sinceNanos, boolean isLogged) implements Duty {}

        /** The file group can be closed. */
        record Released() implements Duty {}
    }

    /** {@code where} returns a peer with the addresses that this node uses for it. */
    GroupTracker(RaftGroupId ofApplication, GroupContext context, MemberTrail trail, UnaryOperator<RaftPeer> where) {
        this.ofApplication = ofApplication;
        this.ofFiles = context.settings().group();
        this.self = RaftIds.peerId(context.self());
        this.context = context;
        this.trail = trail;
        this.where = where;
        this.time = context.newScheduler("tracker", 1);
    }

    /** Call this once. Never blocks. */
    void start() {
        time.executeSoon(new Poll());
    }

    /** Stores the members of the application's group, so that a crash right after its removal cannot lose them. */
    void beforeRemoval() {
        trail.add(context.server().division(ofApplication), null);
    }

    /** Call this when the server no longer has the application's group. */
    void onRemoved() {
        duty.set(new Duty.Undecided());
    }

    /** Call this when the server has the application's group again. */
    void onAddedAgain() {
        trail.onNewLog();
        duty.set(new Duty.Beside());
    }

    Duty duty() {
        return Objects.requireNonNull(duty.get());
    }

    /**
     * Returns true if Ratis has closed the file group because this server was no member, although the group may want to
     * add it again. Ratis cannot start a closed group.
     */
    boolean isStranded() {
        return isStranded;
    }

    /**
     * Present while this server serves the files without the application's group. Reads only memory.
     *
     * @param obstacle a sentence that says why the file group does not remove this server, or an empty string
     */
    Optional<Problem> problem(String obstacle) {
        if (!(duty() instanceof Duty.Needed needed)) {
            return Optional.empty();
        }
        String sentence = ofApplication + " has left this server, which keeps serving its files until the file group"
                + " has removed it, because " + needed.reason() + ". Do not switch off " + self + " yet";
        return Optional.of(Code.MEMBERS_DIFFER
                .problem(obstacle.isEmpty() ? sentence : sentence + ". " + obstacle)
                .with("keep", context.self())
                .with("missing", List.of()));
    }

    /** Empty while both groups are healthy. Otherwise it can be several seconds old. */
    Optional<Survey> lastSurvey() {
        return lastSurvey;
    }

    /** Takes a new survey. Blocks. */
    Survey survey() throws InterruptedException {
        RaftServer.Division own = context.server().division(ofApplication);
        RaftServer.Division files = context.division();
        trail.add(own, files == null ? null : files.getRaftConf());
        List<RaftPeer> known = new ArrayList<>(trail.servers());
        if (own != null && files == null) {
            known.addAll(founders(own));
        }
        Survey survey = Survey.take(
                self, known, server -> Referrals.request(context.node().admin, ofFiles, where.apply(server)));
        lastSurvey = Optional.of(survey);
        return survey;
    }

    /** The first voters of the application's group. Empty if this server does not have the beginning of the log. */
    static List<RaftPeer> founders(RaftServer.Division own) {
        return ConfigurationHistory.of(own).stream()
                .filter(configuration -> configuration.getLogEntryIndex() == 0)
                .flatMap(configuration -> configuration.getCurrentPeers().stream())
                .toList();
    }

    /** Returns the committed configuration if this server is its member and follows a leader, and otherwise null. */
    private static @Nullable RaftConfiguration settled(RaftServer.@Nullable Division division) {
        if (division == null) {
            return null;
        }
        RaftConfiguration configuration = division.getRaftConf();
        return CommittedMembers.isSettled(division, configuration) ? configuration : null;
    }

    /** The committed members of one of the two groups. Empty if no leader confirms them. */
    private Optional<GroupMembers> confirmed(RaftGroupId group, Survey survey) throws InterruptedException {
        RaftConfiguration here = settled(context.server().division(group));
        if (here != null) {
            return Optional.of(GroupMembers.of(here));
        }
        List<RaftPeer> servers = survey.serving(group).stream().map(where).toList();
        return CommittedMembers.confirmedBy(servers, group, context.node().admin, time);
    }

    private Duty nextDuty(Duty before, Survey survey) throws InterruptedException {
        if (confirmed(ofFiles, survey)
                .filter(members -> members.find(self) == null)
                .isPresent()) {
            return new Duty.Released();
        }
        Optional<String> reason = survey.signOf(ofApplication);
        if (reason.isEmpty()) {
            return new Duty.Released();
        }
        if (!(before instanceof Duty.Needed needed)) {
            return new Duty.Needed(reason.get(), time.nanoTime(), false);
        }
        boolean isUnusual = time.nanoTime() - needed.sinceNanos() > USUAL_STAY.toNanos();
        if (isUnusual && !needed.isLogged()) {
            problem("").ifPresent(problem -> context.log().warn(LOG, "{}", problem));
        }
        return new Duty.Needed(reason.get(), needed.sinceNanos(), isUnusual);
    }

    /** A deleted group can return on servers that the files had not reached, or on only some of their members. */
    private void recallNeeded(Survey survey, List<RaftPeer> voters) throws InterruptedException {
        List<RaftPeer> resting = survey.servers(reply -> reply.hasTrace()
                && !reply.groups().contains(ofFiles)
                && !reply.groups().contains(ofApplication));
        if (resting.isEmpty()) {
            return;
        }
        Optional<GroupMembers> members = confirmed(ofFiles, survey);
        for (RaftPeer server : resting) {
            if (members.isEmpty() || members.get().find(server.getId()) != null) {
                try {
                    Referrals.recall(context.node().admin, ofFiles, where.apply(server), voters);
                } catch (IOException e) {
                    LOG.debug("{}: cannot recall {}", context.log(), server, e);
                }
            }
        }
    }

    private boolean isClosedAsNonMember(RaftServer.@Nullable Division files) {
        return files != null
                && !files.getInfo().isAlive()
                && GroupMembers.of(files.getRaftConf()).find(self) == null;
    }

    /** Schedules itself when it ends, so its fields need no lock. */
    private final class Poll implements Runnable {
        private Duration pause = SURVEYS.first();
        private Deadline nextSurvey = new Deadline(time, pause);
        /** True if the file group was already closed at the previous survey. */
        private boolean wasClosed;

        @Override
        public void run() {
            try {
                poll();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } finally {
                time.executeAgain(INTERVAL, this);
            }
        }

        private void poll() throws InterruptedException {
            Duty before = duty();
            RaftServer.Division own = context.server().division(ofApplication);
            RaftServer.Division files = context.division();
            RaftConfiguration wanted = settled(own);
            RaftConfiguration present = settled(files);
            if (own != null && wanted != null && present != null) {
                trail.restartAt(own, wanted, present);
                if (GroupMembers.of(present).notIn(GroupMembers.of(wanted)).isEmpty()) {
                    lastSurvey = Optional.empty();
                    pauseFor(SURVEYS.first());
                    return;
                }
            } else {
                trail.add(own, files == null ? null : files.getRaftConf());
            }
            boolean isFirst = before instanceof Duty.Undecided;
            if (!isFirst && !nextSurvey.isOver()) {
                return;
            }

            Survey survey = survey();
            boolean isClosed = isClosedAsNonMember(files);
            if (wanted != null) {
                // Only a current member recalls, because a former one may have the remains of a deleted group.
                recallNeeded(
                        survey, wanted.getCurrentPeers().stream().map(where).toList());
                isStranded = isClosed;
            } else if (isFirst || before instanceof Duty.Needed) {
                duty.compareAndSet(before, nextDuty(before, survey));
                isStranded = isClosed && wasClosed;
            }
            wasClosed = isClosed;
            pauseFor(isFirst ? Duration.ZERO : SURVEYS.after(pause));
        }

        private void pauseFor(Duration next) {
            pause = next;
            nextSurvey = new Deadline(time, next);
        }
    }
}
