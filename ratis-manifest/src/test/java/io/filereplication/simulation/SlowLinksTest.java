package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.fetch.PeerHealth;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Nodes with the default settings behind slow and distant links. No put may fail or be reported as stalled, and no node
 * may take a running peer for unreachable. All times are virtual.
 */
final class SlowLinksTest {
    private static final long SEED = Long.getLong("simulation.first", 1);
    private static final long SECOND = 1_000_000_000L;
    private static final long TIMEOUT_NANOS = 1_800 * SECOND;
    private static final int SWITCH_PERMILLE = 100;
    private static final double MAX_COPIES = 1.2;

    @BeforeAll
    static void hearErrors() {
        Simulation.prepare();
    }

    /** The second put has the measurements of the first one, so it may take another route. */
    @ParameterizedTest
    @CsvSource({"3, 4000, 100", "3, 1000, 100", "3, 256, 600", "5, 256, 100"})
    void eachMemberReceivesASmallFileOnce(int voters, int kbit, int roundTripMillis) {
        Group group = new Group(voters, voters, kbit, roundTripMillis);
        group.run(() -> {
            group.put(1, 1, 900);
            group.put(1, 1, 900);
        });

        assertThat(group.mostReceivedCopies()).isBetween(1.0, MAX_COPIES);
    }

    /** The simulated log has no delay, so a put takes only the round trips of its bytes. */
    @ParameterizedTest
    @CsvSource({"4", "128"})
    void theBytesOfASmallPutTakeOneRoundTrip(int kib) {
        Group group = new Group(3, 3, 100_000, 300);
        long[] nanos = {0};
        group.run(() -> {
            group.put(1, 1, kib);
            group.put(1, 1, kib);
            long startNanos = group.kernel.now();
            group.put(1, 1, kib);
            nanos[0] = group.kernel.now() - startNanos;
        });

        assertThat(Duration.ofNanos(nanos[0])).isBetween(Duration.ofMillis(300), Duration.ofMillis(599));
        assertThat(group.mostReceivedCopies()).isBetween(1.0, MAX_COPIES);
    }

    @ParameterizedTest
    @CsvSource({"3, 256, 600", "5, 256, 100", "5, 1000, 20"})
    void holdRequestsCarryNoMoreBytesThanTheLinkTakesInTime(int voters, int kbit, int roundTripMillis) {
        Group group = new Group(voters, voters, kbit, roundTripMillis);
        group.run(() -> {
            for (int kib : new int[] {4, 4, 128, 8, 16, 32, 64, 128}) {
                group.put(1, 1, kib);
            }
            group.put(1, 20, 8);
        });

        assertThat(group.mostReceivedCopies()).isBetween(1.0, MAX_COPIES);
    }

    /** The put needs only the fast voter, so its log entry overtakes the hold request to the slow one. */
    @ParameterizedTest
    @CsvSource({"4000, 128", "256, 8"})
    void aVoterThatIsSlowerThanTheQuorumReceivesSmallFilesOnce(int kbit, int kib) {
        Group group = new Group(3, 3, 100_000, 10);
        group.run(() -> {
            group.links.limit(group.node(3).id(), kbit * 1_000L / 8);
            for (int i = 0; i < 18; i++) {
                group.put(1, 1, kib);
            }
        });

        assertThat(group.mostReceivedCopies()).isBetween(1.0, MAX_COPIES);
    }

    /** The first request on the slow link gets no byte back in time, so its peers look dead until they respond. */
    @Test
    void aLinkThatBecomesSlowCostsOneInlineCopyAndOneTimeout() {
        Group group = new Group(3, 3, 100_000, 20);
        group.run(() -> {
            group.put(1, 1, 128);
            group.links.limit(group.node(1).id(), 32_000);
            group.put(1, 1, 128);
            group.complaints.removeIf(complaint -> complaint.startsWith("n1 takes"));
            group.put(1, 1, 128);
            group.put(1, 1, 128);
        });

        assertThat(4 * group.mostReceivedCopies()).isBetween(4.0, 5.1);
    }

    /** No byte comes back before a whole request has arrived, so the peers look dead at the first timeout. */
    @ParameterizedTest
    @CsvSource({"3, 200", "3, 1000", "5, 200"})
    void putsSucceedAlthoughTheirRequestsTakeLongerThanTheLimitOfSilence(int voters, int pathBytes) {
        Group group = new Group(voters, voters, 256, 100);
        group.run(() -> {
            group.directory = ("x".repeat(199) + "/").repeat(pathBytes / 200);
            group.put(1, 200, 1);
            group.complaints.removeIf(complaint -> complaint.endsWith("for unreachable"));
        });

        assertThat(Duration.ofNanos(group.kernel.now())).isLessThan(Duration.ofMinutes(2));
    }

    @ParameterizedTest
    @CsvSource({"3, 1000", "3, 256", "5, 256"})
    @Tag("long")
    void membersRelayALargeFile(int voters, int kbit) {
        Group group = new Group(voters, voters, kbit, 100);
        group.run(() -> group.put(1, 1, 2_500));

        assertThat(group.mostReceivedCopies()).isBetween(1.0, MAX_COPIES);
        assertThat(group.sentCopies(1)).isBetween(1.0, 1.3);
    }

    /** Some of the files wait for a worker, or for the others on their connection, longer than the progress timeout. */
    @Tag("long")
    @ParameterizedTest
    @CsvSource({"6, 900", "6, 1100", "20, 100"})
    void putsWaitForEachOther(int files, int kib) {
        Group group = new Group(3, 3, 256, 100);
        group.run(() -> group.put(1, files, kib));

        assertThat(group.mostReceivedCopies()).isBetween(1.0, MAX_COPIES);
    }

    /** The responses to a node's hold requests wait behind the files that it fetches. */
    @Test
    @Tag("long")
    void allMembersWriteAtOnce() {
        Group group = new Group(3, 3, 256, 100);
        group.run(() -> group.put(3, 1, 1_000));

        assertThat(group.mostReceivedCopies()).isLessThan(MAX_COPIES * 2 / 3);
    }

    /** The largest file comes from both members at once. */
    @Tag("long")
    @ParameterizedTest
    @CsvSource({"3, 900", "1, 9000"})
    void aNewMemberCatchesUp(int files, int kib) {
        Group group = new Group(3, 2, 256, 100);
        group.run(() -> {
            group.put(1, files, kib);
            group.start(3);
            group.awaitFiles();
        });

        assertThat(group.mostReceivedCopies()).isBetween(1.0, MAX_COPIES);
    }

    /** On a slow link, the limit of silence grows to the response timeout, as it does after a slow chunk. */
    @ParameterizedTest
    @CsvSource({"100000, 20, 4", "256, 10000, 16"})
    void aPeerThatFallsSilentWithinAChunkIsNoticed(int kbit, int cutAfterMillis, int maxSeconds) {
        Group group = new Group(2, 2, kbit, 2);
        group.run(() -> {
            group.beginPut(1, 1_100);
            group.await(() -> group.links.receivedBytes(group.node(2).id()) >= (long) kbit * cutAfterMillis / 8);
            group.world.network().cut(group.node(1).id(), group.node(2).id(), true);
            long cutNanos = group.kernel.now();
            group.await(() -> group.complaints.contains("n2 takes n1 for unreachable"));
            group.noticedNanos = group.kernel.now() - cutNanos;
            group.complaints.clear();
        });

        assertThat(Duration.ofNanos(group.noticedNanos)).isLessThan(Duration.ofSeconds(maxSeconds));
    }

    private static final class Group {
        final CarrierPool pool = new CarrierPool("slow-links");
        final Kernel kernel = new Kernel(SEED, SWITCH_PERMILLE, pool, Trace.silent());
        final World world;
        final Links links;
        final List<FilePath> paths = new ArrayList<>();
        final Set<String> complaints = new TreeSet<>();
        final long bytesPerSecond;
        final int firstMembers;
        String directory = "";
        int members;
        int openPuts;
        long fileBytes;
        long noticedNanos;
        boolean hasFailed;

        Group(int nodes, int firstMembers, int kbit, int roundTripMillis) {
            Variant defaults = new Variant() {
                @Override
                public boolean hasSmallLimits() {
                    return false;
                }
            };
            // In a world with an even seed, a put waits for a majority.
            this.world = new World(kernel, 2 * SEED, nodes, defaults, Wanted.EVERYTHING);
            this.links = world.network().links();
            this.bytesPerSecond = kbit * 1_000L / 8;
            this.firstMembers = firstMembers;
            links.delay(Duration.ofMillis(roundTripMillis).dividedBy(2));
        }

        void run(Runnable scenario) {
            try (pool;
                    Rotation rotation = world.rotation()) {
                kernel.run(() -> {
                    world.faults().end();
                    world.ids().forEach(id -> links.limit(id, bytesPerSecond));
                    start(firstMembers);
                    scenario.run();
                    world.checks().everyNode();
                });
            }
            assertThat(complaints).isEmpty();
            assertThat(world.violations()).isEmpty();
        }

        SimulatedNode node(int number) {
            return world.nodes().get(number - 1);
        }

        List<SimulatedNode> members() {
            return world.nodes().subList(0, members);
        }

        /** Lets the group grow to {@code size} members. */
        void start(int size) {
            int before = members;
            members = size;
            world.log()
                    .setMembers(new TreeSet<>(
                            members().stream().map(SimulatedNode::id).toList()));
            kernel.signal(world.log().grew);
            members().subList(before, size).forEach(SimulatedNode::start);
            await(() -> members().stream()
                    .map(SimulatedNode::life)
                    .allMatch(life -> life != null && life.apply().isOpen() && life.knowsMembers()));
            kernel.pause(SECOND);
        }

        /** The first {@code origins} nodes each put {@code files} files at once. Returns when all members have them. */
        void put(int origins, int files, int kib) {
            for (int i = 0; i < origins * files; i++) {
                beginPut(1 + i % origins, kib);
            }
            await(() -> openPuts == 0);
            awaitFiles();
        }

        void beginPut(int origin, int kib) {
            FilePath path = FilePath.of(directory + "file-" + paths.size());
            byte[] content = world.book().newContent(kib * 1024, 0);
            paths.add(path);
            fileBytes += content.length;
            openPuts++;
            kernel.spawn(node(origin).process(), "put", () -> {
                if (!Objects.requireNonNull(node(origin).life()).calls().put(path, content)) {
                    fail("the put of " + path + " has failed");
                }
                openPuts--;
            });
        }

        void awaitFiles() {
            await(() -> members().stream()
                    .allMatch(node ->
                            paths.stream().allMatch(path -> world.checks().shown(node, path) != null)));
        }

        /** Returns early if a put has failed or a wait has timed out. */
        void await(BooleanSupplier condition) {
            long startNanos = kernel.now();
            while (!condition.getAsBoolean() && !hasFailed) {
                kernel.pause(SECOND / 50);
                members().forEach(this::collectComplaints);
                if (kernel.now() - startNanos > TIMEOUT_NANOS) {
                    fail("a wait has timed out");
                }
            }
        }

        private void fail(String why) {
            complaints.add(why);
            hasFailed = true;
        }

        private void collectComplaints(SimulatedNode node) {
            Life life = node.life();
            if (life == null || !life.knowsMembers()) {
                return;
            }
            life.stalledPut().ifPresent(why -> complaints.add(node.id() + " reports that " + why));
            for (NodeId peer : world.ids()) {
                if (life.condition(peer) == PeerHealth.Condition.UNREACHABLE) {
                    complaints.add(node.id() + " takes " + peer + " for unreachable");
                }
            }
        }

        /** The most bytes that one member has received, divided by the bytes of all files. */
        double mostReceivedCopies() {
            return world.ids().stream()
                    .mapToDouble(id -> (double) links.receivedBytes(id) / fileBytes)
                    .max()
                    .orElseThrow();
        }

        double sentCopies(int origin) {
            return (double) links.sentBytes(node(origin).id()) / fileBytes;
        }
    }
}
