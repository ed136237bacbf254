package io.filereplication.operator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.disk.Trees;
import io.filereplication.log.Closer;
import io.filereplication.setup.FileGroupDirectories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.protocol.SnapshotManagementRequest;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.util.function.CheckedSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One case of {@link FullDisksIT}, on three real servers: some disks reject writes at a bad moment, and later work
 * again. The group must then accept a put on each member and have every acknowledged write, also after a restart of all
 * members. The only help is a restart of the members that {@linkplain DiskMember#needsRestart need one}, and the
 * runbook's repair of an application that was stopped on a failing disk.
 */
final class DiskTrial {
    /** The time for which a request may wait while the disks fail. A later success still counts as acknowledged. */
    private static final Duration ATTEMPT = Duration.ofSeconds(3);
    /** These puts close a log segment of {@link TestCluster#properties}. */
    private static final int SEGMENT_PUTS = 8;

    enum Moment {
        ELECTION,
        TRANSFER,
        MEMBER_CHANGE,
        SNAPSHOT,
        INSTALLATION,
        PURGE
    }

    /**
     * The first disk belongs to the member that is most affected, and the second one to the leader if that is another.
     */
    enum Disks {
        ONE,
        TWO,
        ALL
    }

    /** The state of the members when the disks work again. */
    enum Repair {
        RUNNING,
        STOPPED
    }

    enum Kind {
        NODES,
        APPLICATION
    }

    record Case(Kind kind, Moment moment, Disks disks, Repair repair) {
        @Override
        public String toString() {
            return (kind + "-" + moment + "-" + disks + "-" + repair).toLowerCase(Locale.ROOT);
        }
    }

    /** The way in which disks reject writes. Each directory is the disk of one member. */
    interface Fault extends AutoCloseable {
        void prepare(Path directory) throws IOException, InterruptedException;

        void begin(Path directory) throws IOException;

        /** Repairs all disks. */
        void end() throws IOException;

        @Override
        void close() throws IOException;
    }

    private final Case wanted;
    private final Path directory;
    private final Fault fault;
    private final TestCluster cluster;
    private final RaftGroupId fileGroup;
    /** The file group, and the application's group if there is one. */
    private final List<RaftGroupId> groups;

    private final Set<String> acknowledgedFiles = ConcurrentHashMap.newKeySet();
    private final Set<String> acknowledgedWords = ConcurrentHashMap.newKeySet();
    private final List<String> restarts = new ArrayList<>();
    private volatile String lastFailure = "none";
    private int writes;

    private DiskTrial(Case wanted, Path directory, Fault fault) {
        this.wanted = wanted;
        this.directory = directory;
        this.fault = fault;
        cluster = new TestCluster(directory, 0);
        boolean isBeside = wanted.kind() == Kind.APPLICATION;
        fileGroup = isBeside ? FileGroupDirectories.idBeside(cluster.id()) : cluster.id();
        groups = isBeside ? List.of(fileGroup, cluster.id()) : List.of(fileGroup);
    }

    /** Closes {@code fault} at the end. */
    static void run(Case wanted, Path parent, Fault fault) throws Exception {
        DiskTrial trial = new DiskTrial(wanted, Files.createDirectories(parent.resolve(wanted.toString())), fault);
        try (Closer closer = new Closer(wanted.toString())) {
            closer.add(fault);
            closer.add(trial.cluster);
            closer.add(fault::end);
            try {
                trial.run();
            } catch (Exception | AssertionError e) {
                throw new AssertionError(wanted + " has failed: " + e + "\n" + trial.describe(), e);
            }
        }
    }

    private void run() throws Exception {
        for (int i = 0; i < 3; i++) {
            addMember();
        }
        startAll();
        awaitHealth();

        switch (wanted.moment()) {
            case ELECTION -> failDuringElection(false);
            case TRANSFER -> failDuringElection(true);
            case MEMBER_CHANGE -> failDuringMemberChange();
            case SNAPSHOT -> failDuringSnapshot();
            case INSTALLATION -> failDuringInstallation();
            case PURGE -> failDuringPurge();
        }
        attempt(members().stream().flatMap(member -> write(member).stream()).toList());

        List<DiskMember> joining = joining();
        if (wanted.repair() == Repair.STOPPED) {
            TestCluster.together(members(), Member::stop);
        }
        fault.end();
        if (wanted.repair() == Repair.STOPPED && wanted.kind() == Kind.APPLICATION) {
            followRunbook(joining);
        }
        startAll();
        if (wanted.moment() == Moment.MEMBER_CHANGE) {
            awaitWithRestarts("the change of members", () -> isSuccess(setMembers()));
        }
        awaitHealth();

        if (wanted.moment() == Moment.MEMBER_CHANGE) {
            // Afterwards, only raft-meta.conf and the snapshot name the members.
            purge(members());
        }
        TestCluster.together(members(), Member::stop);
        startAll();
        awaitHealth();
    }

    // The moments. Each method returns when the disks have met the operation.

    private void failDuringElection(boolean isTransfer) throws IOException {
        DiskMember follower = follower();
        List<DiskMember> failing = failDisks(follower);
        for (RaftGroupId group : groups) {
            long term = info(follower, group).getCurrentTerm();
            RaftPeerId successor = isTransfer ? follower.peer().getId() : null;
            waitUntil("a new term on a failing disk", () -> {
                if (failing.stream().anyMatch(member -> info(member, group).getCurrentTerm() > term)) {
                    return true;
                }
                // A leader that already is the successor steps down instead.
                attempt(List.of(transfer(group, follower.leads(group) ? null : successor)));
                return false;
            });
        }
    }

    private void failDuringMemberChange() throws Exception {
        DiskMember follower = follower();
        start(addMember());
        failDisks(follower);
        attempt(List.of(setMembers()));
    }

    private void failDuringSnapshot() throws Exception {
        fillSegment();
        attempt(failDisks(leader()).stream().map(this::snapshot).toList());
    }

    private void failDuringInstallation() throws Exception {
        DiskMember behind = follower();
        behind.stop();
        purge(running());
        long index = leader().files().manifest().appliedIndex();
        start(behind);
        List<DiskMember> failing = chooseDisks(behind);
        fault.begin(behind.directory());
        // Beside an application, Ratis transfers the snapshot to this directory, and its failure is in no status.
        Path received = behind.raftDirectory().resolve(fileGroup.getUuid() + "/tmp");
        waitUntil(
                "a snapshot for " + behind,
                () -> behind.files().manifest().appliedIndex() >= index
                        || (wanted.kind() == Kind.APPLICATION && Files.exists(received))
                        || problems(behind).stream().anyMatch(problem -> problem.code() != Problem.Code.NO_LEADER));
        // The other disks fail only now, because a leader whose log has failed sends no snapshot.
        for (DiskMember other : failing.subList(1, failing.size())) {
            fault.begin(other.directory());
        }
    }

    /** Ratis replies when it has written a snapshot, and purges the log in the background. */
    private void failDuringPurge() throws Exception {
        fillSegment();
        DiskMember leader = leader();
        attempt(members().stream().map(this::snapshot).toList());
        failDisks(leader);
    }

    private List<DiskMember> failDisks(DiskMember first) throws IOException {
        List<DiskMember> failing = chooseDisks(first);
        for (DiskMember member : failing) {
            fault.begin(member.directory());
        }
        return failing;
    }

    private List<DiskMember> chooseDisks(DiskMember first) {
        DiskMember leader = leader();
        return members().stream()
                .sorted(Comparator.comparingInt(member -> member.equals(first) ? 0 : member.equals(leader) ? 1 : 2))
                .limit(
                        switch (wanted.disks()) {
                            case ONE -> 1;
                            case TWO -> 2;
                            case ALL -> members().size();
                        })
                .toList();
    }

    // The members.

    private DiskMember addMember() throws IOException, InterruptedException {
        DiskMember member =
                cluster.<DiskMember>add(wanted.kind() == Kind.APPLICATION ? DiskMember.Beside::new : DiskMember::new);
        cluster.holdingMajority();
        fault.prepare(member.directory());
        return member;
    }

    private List<DiskMember> members() {
        return cluster.members().stream().map(DiskMember.class::cast).toList();
    }

    private List<DiskMember> running() {
        return members().stream().filter(Member::isRunning).toList();
    }

    private void startAll() {
        TestCluster.together(
                members().stream().filter(member -> !member.isRunning()).toList(), this::start);
    }

    /** A fourth member knows no peers, and waits until the group adds it. */
    private void start(DiskMember member) throws IOException {
        List<DiskMember> first = members().subList(0, 3);
        member.start(RaftGroup.valueOf(
                cluster.id(),
                first.contains(member) ? first.stream().map(Member::peer).toList() : List.of()));
    }

    /** The members that no configuration of the others names. */
    private List<DiskMember> joining() {
        return members().stream()
                .filter(member -> members().stream()
                        .allMatch(other -> other.division(cluster.id())
                                        .getRaftConf()
                                        .getPeer(member.peer().getId())
                                == null))
                .toList();
    }

    /** Repairs each emptied {@code raft-meta} of the application's group. */
    private void followRunbook(List<DiskMember> joining) throws IOException, InterruptedException {
        String command = Files.readAllLines(Path.of("../docs/runbook.md")).stream()
                .filter(line -> line.contains("votedFor="))
                .findFirst()
                .orElseThrow();
        for (DiskMember member : members()) {
            Path group = member.raftDirectory().resolve(cluster.id().getUuid().toString());
            Path file = group.resolve("current/raft-meta");
            if (joining.contains(member) && Files.size(file) == 0) {
                Trees.delete(group);
            } else {
                assertThat(SmallDisk.run("env", "FILE=" + file, "sh", "-ec", command))
                        .isTrue();
            }
        }
    }

    private DiskMember leader() {
        return (DiskMember) cluster.leader(fileGroup);
    }

    /** A member that leads no group. */
    private DiskMember follower() {
        return members().stream()
                .filter(member -> groups.stream().noneMatch(member::leads))
                .findFirst()
                .orElseThrow();
    }

    private static DivisionInfo info(Member member, RaftGroupId group) {
        return member.division(group).getInfo();
    }

    private static List<Problem> problems(DiskMember member) {
        return member.files().members().here().problemDetails();
    }

    // Requests. Their futures may fail, or never complete.

    /** Puts a file whose content is its path, and adds a word to the application's state. */
    private List<CompletableFuture<?>> write(DiskMember member) {
        String name = "write-" + writes++;
        CompletableFuture<?> put = request(() -> member.files()
                        .files()
                        .putAsync(FilePath.of(name), Files.writeString(directory.resolve(name), name), padding()))
                .thenRun(() -> acknowledgedFiles.add(name));
        if (wanted.kind() == Kind.NODES) {
            return List.of(put);
        }
        CompletableFuture<?> word = toLeader(
                        cluster.id(),
                        leader -> leader.server()
                                .submitClientRequestAsync(RaftClientRequest.newBuilder()
                                        .setClientId(ClientId.randomId())
                                        .setServerId(leader.peer().getId())
                                        .setGroupId(cluster.id())
                                        .setMessage(Message.valueOf(name))
                                        .setType(RaftClientRequest.writeRequestType())
                                        .build()))
                .thenRun(() -> acknowledgedWords.add(name));
        return List.of(put, word);
    }

    /** Makes a log entry so large that few of them fill a segment. */
    private static Attributes padding() {
        String value = "x".repeat(Attributes.MAX_VALUE_BYTES);
        return Attributes.of(Map.of("a", value, "b", value, "c", value));
    }

    /** Without a successor, the leader steps down, and the timers of the members begin an election. */
    private CompletableFuture<?> transfer(RaftGroupId group, @Nullable RaftPeerId successor) {
        return toLeader(
                group,
                leader -> leader.server()
                        .transferLeadershipAsync(new TransferLeadershipRequest(
                                ClientId.randomId(), leader.peer().getId(), group, 1, successor, ATTEMPT.toMillis())));
    }

    private CompletableFuture<?> setMembers() {
        var voters = members().stream().map(Member::peer).toList();
        return toLeader(
                cluster.id(),
                leader -> leader.server()
                        .setConfigurationAsync(new SetConfigurationRequest(
                                ClientId.randomId(), leader.peer().getId(), cluster.id(), 1, voters)));
    }

    private CompletableFuture<?> snapshot(Member member) {
        var create = SnapshotManagementRequest.newCreate(
                ClientId.randomId(), member.peer().getId(), fileGroup, 1, ATTEMPT.toMillis(), 1);
        return request(() -> CompletableFuture.completedFuture(member.server().snapshotManagement(create)));
    }

    private interface ToLeader {
        CompletableFuture<RaftClientReply> send(Member leader) throws IOException;
    }

    private CompletableFuture<?> toLeader(RaftGroupId group, ToLeader request) {
        return request(() -> request.send(running().stream()
                        .filter(member -> member.leads(group))
                        .findFirst()
                        .orElseThrow()))
                .thenAccept(
                        reply -> assertThat(reply.isSuccess()).as("%s", reply).isTrue());
    }

    private static <T> CompletableFuture<T> request(CheckedSupplier<CompletableFuture<T>, Exception> request) {
        try {
            return request.get();
        } catch (Exception e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** Returns true if all requests succeed within {@link #ATTEMPT}. */
    private boolean attempt(List<? extends CompletableFuture<?>> requests) {
        return CompletableFuture.allOf(requests.toArray(CompletableFuture<?>[]::new))
                .orTimeout(ATTEMPT.toMillis(), TimeUnit.MILLISECONDS)
                .thenApply(done -> true)
                .exceptionally(failure -> {
                    lastFailure = failure.toString();
                    return false;
                })
                .join();
    }

    private boolean isSuccess(CompletableFuture<?> request) {
        return attempt(List.of(request));
    }

    private void fillSegment() {
        for (int i = 0; i < SEGMENT_PUTS; i++) {
            waitUntil("a write", () -> attempt(write(leader())));
        }
    }

    /** Makes these members replace their whole present log by a snapshot. */
    private void purge(List<DiskMember> purging) {
        long end = leader().logEnd(fileGroup) + 1;
        waitUntil("a purge", () -> {
            fillSegment();
            attempt(purging.stream().map(this::snapshot).toList());
            return purging.stream().allMatch(member -> member.logStart(fileGroup) > end);
        });
    }

    // The checks.

    private void awaitHealth() {
        for (DiskMember member : members()) {
            awaitWithRestarts("a write on " + member, () -> member.files().fullyCaughtUp() && attempt(write(member)));
        }
        for (DiskMember member : members()) {
            awaitWithRestarts("each acknowledged write on " + member, () -> hasAllWrites(member));
            awaitWithRestarts("no problem on " + member, () -> problems(member).isEmpty());
        }
    }

    private boolean hasAllWrites(DiskMember member) throws IOException {
        for (String name : acknowledgedFiles) {
            if (member.files().manifest().get(FilePath.of(name)) == null
                    || !Files.readString(member.storageRoot().resolve(name)).equals(name)) {
                return false;
            }
        }
        return !(member instanceof DiskMember.Beside beside) || beside.words().containsAll(acknowledgedWords);
    }

    private void awaitWithRestarts(String what, Callable<Boolean> condition) {
        waitUntil(what, () -> {
            List<DiskMember> broken =
                    members().stream().filter(DiskMember::needsRestart).toList();
            broken.forEach(member -> restarts.add(member + " " + member.files().raftProblem()));
            try {
                TestCluster.together(broken, Member::stop);
                startAll();
            } catch (RuntimeException e) {
                throw new AssertionError("A restart has failed", e);
            }
            return condition.call();
        });
    }

    /** While a server starts or ends, the condition may throw exceptions. */
    private static void waitUntil(String what, Callable<Boolean> condition) {
        await(what)
                .atMost(TestCluster.TIMEOUT)
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(200))
                .pollInSameThread()
                .ignoreExceptionsMatching(e -> e instanceof IllegalStateException || e instanceof IOException)
                .until(condition);
    }

    private String describe() {
        List<String> lines = new ArrayList<>(
                List.of(groups.toString(), "Restarts: " + restarts, "The last failed request: " + lastFailure));
        for (DiskMember member : running()) {
            groups.forEach(group -> lines.add(member.describe(group)));
            try {
                lines.add(member + " " + problems(member));
            } catch (RuntimeException e) {
                lines.add(member + " has no status: " + e);
            }
        }
        return String.join("\n", lines);
    }
}
