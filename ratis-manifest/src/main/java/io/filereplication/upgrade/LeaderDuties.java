package io.filereplication.upgrade;

import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Session;
import io.filereplication.manifest.StoppedBefore;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The leader's part in rolling upgrades, checked every few seconds. If its build does not understand the log, the leader
 * transfers the leadership. Otherwise the leader enables newer log formats: see {@link FormatUpgrade}.
 */
public final class LeaderDuties {
    private static final Logger LOG = LoggerFactory.getLogger(LeaderDuties.class);
    private static final Duration INTERVAL = Duration.ofSeconds(5);

    private final Manifest manifest;
    private final BooleanSupplier isLeader;
    private final Supplier<Set<NodeId>> voters;
    private final FormatUpgrade upgrade;
    private final HandOver handOver;
    private final Scheduler scheduler;
    private final NodeLog log;
    private int handOvers;

    /** Transfers the leadership to a voter. Blocks. */
    @FunctionalInterface
    public interface HandOver {
        void to(NodeId successor) throws IOException;
    }

    /** Creates the periodic task, which runs from {@link #begin} until {@code scheduler} is closed. */
    public LeaderDuties(
            Manifest manifest,
            BooleanSupplier isLeader,
            Supplier<Set<NodeId>> voters,
            FormatUpgrade upgrade,
            HandOver handOver,
            Scheduler scheduler,
            NodeLog log) {
        this.manifest = manifest;
        this.isLeader = isLeader;
        this.voters = voters;
        this.upgrade = upgrade;
        this.handOver = handOver;
        this.scheduler = scheduler;
        this.log = log;
    }

    public void begin() {
        scheduler.executeAfter(INTERVAL, this::poll);
    }

    private void poll() {
        try {
            boolean leads = isLeader.getAsBoolean();
            StoppedBefore stopped = manifest.stopped();
            if (stopped == null) {
                upgrade.poll(leads);
            } else if (leads) {
                handOver(voters.get(), stopped.neededFormat());
            }
        } catch (IOException | RuntimeException e) {
            log.failure(LOG, "a periodic task of the leader failed and will be retried", e);
        }
        begin();
    }

    /**
     * Transfers the leadership, preferably to a member that understands the log, according to this manifest. Tries another member
     * each time, because some may be down.
     */
    private void handOver(Set<NodeId> known, int neededFormat) throws IOException {
        List<NodeId> successors = known.stream()
                .sorted(Comparator.comparing((NodeId member) -> !understands(member, neededFormat))
                        .thenComparing(NodeId::value))
                .toList();
        if (!successors.isEmpty()) {
            NodeId successor = successors.get(handOvers++ % successors.size());
            log.info(LOG, "transfers the leadership to {}, because this build does not understand the log", successor);
            handOver.to(successor);
        }
    }

    private boolean understands(NodeId member, int format) {
        Session session = manifest.session(member);
        return session != null && session.format() >= format;
    }
}
