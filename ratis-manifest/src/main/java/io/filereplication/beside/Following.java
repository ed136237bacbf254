package io.filereplication.beside;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Hints;
import io.filereplication.membership.GroupMembers;
import io.filereplication.membership.LogIdentity;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * Keeps the members of a file group equal to those of the application's group. The leader of the files makes one change
 * at a time, and each member of the application's group recalls the servers that the file group still needs. No change
 * is forced.
 */
public final class Following {
    static final String CHANGE_YOURSELF = "Change the members of the file group " + Hints.CHANGE_MEMBERS;
    static final String CHANGING = "The leader of the file group is changing its members";
    /** The reason to keep a server that the application's group has. */
    public static final String STILL_MEMBER = "It is a member of the application's group: remove it there";

    private Following() {}

    /** The members of the application's group and of the file group, as far as this server knows them. */
    record Difference(GroupMembers wanted, GroupMembers present) {
        boolean exists() {
            return !wanted.voters().isEmpty() && !present.voters().isEmpty() && !wanted.isSame(present);
        }

        Optional<Problem> problem(String wayOut) {
            if (!exists()) {
                return Optional.empty();
            }
            List<NodeId> missing = ids(wanted.lackingIn(present));
            List<NodeId> keep = ids(present.notIn(wanted));
            String sentence = "The file group and the application's group have different members. "
                    + (keep.isEmpty() ? "" : "Do not switch off " + LogIdentity.names(keep) + " yet. ")
                    + (missing.isEmpty()
                            ? ""
                            : "The file group lacks " + LogIdentity.names(missing)
                                    + ", or has a different role for them. ");
            return Optional.of(Code.MEMBERS_DIFFER
                    .problem(sentence + wayOut)
                    .with("keep", keep)
                    .with("missing", missing));
        }

        private static List<NodeId> ids(List<RaftPeer> peers) {
            return peers.stream().map(RaftIds::nodeId).sorted().toList();
        }
    }

    static Difference difference(Facts facts) {
        Replica own = facts.local().application();
        GroupMembers wanted = Replica.hasReached(own, Replica.Phase.SETTLED)
                ? facts.ownMembers()
                : facts.applicationAtLeader().orElseGet(facts::ownMembers);
        return new Difference(wanted, committedFiles(facts).orElseGet(() -> reportedFiles(facts)));
    }

    /** The members of the file group in this server's own copy, or in another one if this server is new. */
    private static GroupMembers reportedFiles(Facts facts) {
        Stream<GroupMembers> others = Stream.ofNullable(facts.survey())
                .flatMap(Survey::stream)
                .filter(reply -> reply.history() != null
                        && reply.history().equals(facts.record().history()))
                .flatMap(reply -> Stream.ofNullable(reply.files()))
                .map(Referral.View::members);
        return Stream.concat(Stream.ofNullable(facts.local().files()).map(Replica::members), others)
                .filter(members -> !members.voters().isEmpty())
                .findFirst()
                .orElse(Replica.STARTING.members());
    }

    /** A change of the file group counts only when it is committed, because the old members are needed until then. */
    static Optional<GroupMembers> committedFiles(Facts facts) {
        return currentFiles(facts).or(() -> Optional.ofNullable(facts.committedFiles()));
    }

    private static Optional<GroupMembers> currentFiles(Facts facts) {
        Replica files = facts.local().files();
        return files != null && files.phase() == Replica.Phase.SETTLED
                ? Optional.of(files.members())
                : facts.filesAtLeader();
    }

    /** Adds the recalls and the change of members to {@code wait}. */
    static Step next(Facts facts, Step.Wait wait) {
        if (facts.survey() == null) {
            return wait;
        }
        GroupMembers present = difference(facts).present();
        Step.Change change = facts.applicationAtLeader()
                .or(() -> withSuccessors(facts, present))
                .filter(wanted -> mayChange(facts) && !wanted.isSame(present))
                .map(wanted -> new Step.Change(wanted, present))
                .orElse(null);
        return new Step.Wait(wait.pace(), wait.reason(), neededAgain(facts), change);
    }

    /**
     * The application's group needs an election if its leader has left, and that server may be closed soon. So it adds
     * the last voters that it knows at once, which begins the copying. It removes nobody without a confirmation.
     */
    private static Optional<GroupMembers> withSuccessors(Facts facts, GroupMembers present) {
        Set<RaftPeerId> last = facts.record().trail().lastVoters();
        if (!facts.isLeaving() || last == null || !present.voters().containsAll(present.all())) {
            return Optional.empty();
        }
        UUID history = facts.record().history();
        return Objects.requireNonNull(facts.survey()).stream()
                .filter(reply -> history != null && history.equals(reply.history()))
                .flatMap(reply -> Stream.ofNullable(reply.application()))
                .filter(view -> view.oldVoters().isEmpty()
                        && Trail.ids(view.members().voters()).equals(last))
                .findFirst()
                .map(view -> new GroupMembers(
                        Stream.concat(present.voters().stream(), view.members().voters().stream())
                                .distinct()
                                .toList(),
                        List.of()));
    }

    /** The files of a deleted group must not move to a new group with the same id, which has yet to find that out. */
    private static boolean mayChange(Facts facts) {
        Survey survey = Objects.requireNonNull(facts.survey());
        UUID history = facts.record().history();
        return facts.followsMembers()
                && Replica.leads(facts.local().files())
                && (facts.local().application() != null
                        || survey.stream()
                                .anyMatch(reply -> reply.runsApplication()
                                        && (reply.source() != Referral.Source.RECORD
                                                || (history != null && history.equals(reply.history())))));
    }

    /** Returns true if a running change must end, because its leader or one of the two groups has changed. */
    static boolean isSuperseded(Step.Change change, Facts facts) {
        // This server's own copy may only be behind, and each new change would end a round.
        return !Replica.leads(facts.local().files())
                || !change.present().isSame(difference(facts).present())
                || facts.applicationAtLeader()
                        .filter(wanted -> !wanted.isSame(change.wanted()))
                        .isPresent();
    }

    /**
     * Returns the members whose change may come next, in order. No voter goes while another one is missing. The leader
     * goes last, because that costs an election.
     */
    public static List<RaftPeer> plan(Step.Change change, RaftPeerId leader) {
        GroupMembers wanted = change.wanted();
        GroupMembers present = change.present();
        boolean lacksVoter = !present.voters().containsAll(wanted.voters());
        return Stream.concat(wanted.lackingIn(present).stream(), present.notIn(wanted).stream())
                .filter(peer -> !lacksVoter || !present.voters().contains(peer))
                .sorted(Comparator.comparing(peer -> peer.getId().equals(leader)))
                .toList();
    }

    /**
     * A deleted group can return on servers that its files had not reached. Only a current member recalls, because a
     * former one may have the remains of a deleted group.
     */
    private static List<RaftPeer> neededAgain(Facts facts) {
        if (!Replica.hasReached(facts.local().application(), Replica.Phase.SETTLED)
                || facts.record().origin().mayBeOutdated()) {
            return List.of();
        }
        Optional<GroupMembers> members = currentFiles(facts);
        boolean knowsHistory = facts.record().ownsFiles();
        Survey survey = KnownMembers.of(facts).survey();
        List<RaftPeer> left = survey.servers(reply -> reply.record().state() == GroupRecord.State.LEFT);
        return survey
                .servers(reply -> reply.hasTrace()
                        && !reply.hasApplication()
                        && !isInformed(facts, reply)
                        && (knowsHistory
                                ? !facts.isForeign(reply)
                                : reply.awaitsRecall() || (reply.history() == null && reply.hasLog())))
                .stream()
                .filter(server ->
                        members.map(known -> known.all().contains(server)).orElse(!left.contains(server)))
                .toList();
    }

    /** Returns true if a server serves the files, and can find the application's group without a referral. */
    private static boolean isInformed(Facts facts, Referral reply) {
        return reply.source() == Referral.Source.RECORD
                ? reply.record().state() == GroupRecord.State.SERVING
                        && reply.record()
                                .trail()
                                .addresses()
                                .keySet()
                                .containsAll(Trail.ids(facts.ownMembers().voters()))
                : reply.servesFiles();
    }

    /** The members of the application's group whose programs have chosen to have no files for it. */
    static List<RaftPeer> declining(Facts facts) {
        return facts.survey() == null
                ? List.of()
                : facts.survey().servers(reply -> reply.source() == Referral.Source.DECLINED).stream()
                        .filter(difference(facts).wanted().all()::contains)
                        .toList();
    }

    static String declinedBy(List<RaftPeer> servers) {
        return "chooseGroups excludes that group on " + Survey.names(servers) + ". Make the same choice on all members";
    }

    /** A healthy group is briefly in this state too, so the advice names only servers that do not reply. */
    static String withoutLeader(String group, Facts facts) {
        Survey survey = facts.survey();
        return "No leader of " + group + " confirms its members, which is normal during an election or a change of"
                + " members. If this lasts, "
                + (survey == null || survey.silent().isEmpty()
                        ? "read the status of the other servers"
                        : "start " + Survey.names(List.copyOf(survey.silent().keySet())));
    }

    /** The reason why {@code server} must keep running; empty if it has left both groups. */
    static Optional<String> reasonToKeep(Facts facts, RaftPeerId server) {
        if (server.equals(facts.self()) && facts.record().state() == GroupRecord.State.LEFT) {
            return Optional.empty();
        }
        GroupMembers wanted = facts.applicationAtLeader().orElseGet(facts::ownMembers);
        if (wanted.find(server) != null) {
            return Optional.of(STILL_MEMBER);
        }
        Optional<GroupMembers> present = facts.filesAtLeader();
        if (present.isEmpty()) {
            return Optional.of(withoutLeader("the file group", facts));
        }
        return present.filter(members -> members.find(server) != null)
                .map(members -> new Difference(wanted, members)
                        .problem(facts.followsMembers() ? CHANGING : CHANGE_YOURSELF)
                        .map(Problem::sentence)
                        .orElse("It is a member of the file group"));
    }
}
