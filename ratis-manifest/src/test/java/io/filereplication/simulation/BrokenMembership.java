package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.ManifestView;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.pull.PullNumber;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerStats;
import io.filereplication.simulation.MemberChanges.Hindrance;
import io.filereplication.status.DiskProbe;
import io.filereplication.store.LocalFiles;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The ways in which a change of members lost files up to release 1.2.0: one deliberate bug each. */
final class BrokenMembership {
    private static final Duration SLOW_PAGE = Duration.ofMillis(500);

    private BrokenMembership() {}

    /**
     * New files have one copy, the second guard is off, and each change meets the same hindrance. Nothing else fails,
     * because each delay of a change lets the hindrance pass.
     */
    private static class Unguarded extends MemberChanges.Settings {
        private final Hindrance hindrance;

        Unguarded(Hindrance hindrance) {
            this.hindrance = hindrance;
        }

        @Override
        Hindrance hindrance(Hindrance drawn) {
            return hindrance;
        }

        @Override
        public int action(int drawn) {
            return Disturbance.JUMP_CLOCK;
        }

        @Override
        public boolean allows(FaultKind kind) {
            return false;
        }

        @Override
        boolean alwaysTakesWorstMoments() {
            return true;
        }

        @Override
        public int copies(int drawn) {
            return 1;
        }

        @Override
        public boolean reportsCaughtUpIndex() {
            return false;
        }
    }

    /** A node infers from its counters that it lacks only lost files. During a scan, these counters can all be 0. */
    static Variant infersFromCounters() {
        return new Unguarded(Hindrance.OVERFLOW) {
            // A scan is as slow as that of a large manifest, so the queue runs empty meanwhile.
            @Override
            public ManifestView manifestForPuller(ManifestView manifest, SimulatedNode node) {
                return new ForwardingManifest(manifest) {
                    @Override
                    public List<FileEntry> page(@Nullable FilePath after, int limit) {
                        node.world().kernel().pause(SLOW_PAGE.toNanos());
                        return super.page(after, limit);
                    }
                };
            }

            @Override
            public void statistics(Map<String, Long> statistics, Life life) {
                Puller puller = Objects.requireNonNull(life.puller());
                PullerStats stats = puller.stats();
                if (puller.catchUpCompleted()
                        && stats.get(PullNumber.CATCH_UP_DEFERRED) == 0
                        && stats.get(PullNumber.MISSING) == stats.get(PullNumber.UNAVAILABLE)) {
                    statistics.put(
                            PullNumber.AVAILABLE_INDEX.documentedName(),
                            life.manifest().appliedIndex());
                }
            }
        };
    }

    /** A holder denies a file that it cannot open. */
    static Variant deniesAfterErrors() {
        return new Unguarded(Hindrance.READ_ERROR) {
            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return new ForwardingFiles(files) {
                    @Override
                    public Opening open(FilePath path, Sha256 sha256, long sizeBytes) {
                        try {
                            return super.open(path, sha256, sizeBytes);
                        } catch (StorageException e) {
                            return new Opening.NotHere();
                        }
                    }
                };
            }
        };
    }

    /** A denial still counts after the members have changed, although the peer may have the file by then. */
    static Variant trustsOldDenials() {
        return new MemberChanges.DenierLeaves() {
            @Override
            public Fetcher fetcher(Fetcher fetcher, SimulatedNode node) {
                return new RepeatingDenials(fetcher, Objects.requireNonNull(node.life()));
            }
        };
    }

    /** Repeats a denial from the time of other members, instead of sending the request. */
    private static final class RepeatingDenials extends ForwardingFetcher {
        private record Denial(NodeId peer, FileVersion version) {}

        private final Life life;
        private final Map<Denial, Set<NodeId>> membersAtDenial = new HashMap<>();

        RepeatingDenials(Fetcher fetcher, Life life) {
            super(fetcher);
            this.life = life;
        }

        @Override
        public List<FetchOutcome> fetch(NodeId peer, List<FetchItem> items) throws InterruptedException {
            Set<NodeId> members = life.withDisks();
            List<FetchOutcome> outcomes = new ArrayList<>();
            for (FetchItem item : items) {
                outcomes.add(fetch(peer, item, members));
            }
            return outcomes;
        }

        private FetchOutcome fetch(NodeId peer, FetchItem item, Set<NodeId> members) throws InterruptedException {
            Denial denial = new Denial(peer, item.entry().version());
            if (!members.equals(membersAtDenial.getOrDefault(denial, members))) {
                return new FetchOutcome.Failed(
                        new FetchException(FetchException.Kind.FILE_NOT_ON_PEER, "An old denial"), 0);
            }
            FetchOutcome outcome = super.fetch(peer, List.of(item)).get(0);
            if (outcome instanceof FetchOutcome.Failed failed
                    && failed.reason().kind() == FetchException.Kind.FILE_NOT_ON_PEER) {
                membersAtDenial.put(denial, members);
            }
            return outcome;
        }
    }

    /** A voter that has fetched all files below its mount point no longer says that its volume is missing. */
    static Variant hidesItsUnconfirmedRoot() {
        return new Unguarded(Hindrance.UNMOUNTED) {
            @Override
            public void statistics(Map<String, Long> statistics, Life life) {
                if (Objects.equals(statistics.get(PullNumber.MISSING.documentedName()), 0L)) {
                    statistics.remove(DiskProbe.unconfirmedRootOf(life.id()));
                }
            }
        };
    }

    /** A node calls a file lost, and forgets that a member has denied it while its volume was not mounted. */
    static Variant forgetsUnconfirmedDenials() {
        return new Unguarded(Hindrance.UNMOUNTED) {
            @Override
            public void statistics(Map<String, Long> statistics, Life life) {
                life.withDisks().stream()
                        .filter(member -> !member.equals(life.id()))
                        .forEach(member -> statistics.remove(DiskProbe.unconfirmedRootOf(member)));
            }
        };
    }

    /** A replacement checks only once that the replaced member is silent. */
    static Variant checksSilenceOnce() {
        return new Unguarded(Hindrance.OVERFLOW) {
            @Override
            boolean onlyReplacesSilentVoters() {
                return true;
            }

            @Override
            boolean noticesReturns() {
                return false;
            }
        };
    }
}
