package io.filereplication.node.http;

import io.filereplication.NodeId;
import io.filereplication.status.GroupOverview;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.Members;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.NodeStatus.ProcessStatus;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Ticker;
import io.filereplication.time.Timeouts;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Polls the status of all members on demand, for the status page. Transfer rates are computed from two samples. Page
 * loads within a second share one sample, so they cannot flood the members.
 *
 * <p>Thread-safe. Never blocks.
 */
final class GroupWatch {
    /** Timeout of a member's reply. */
    static final Duration TIMEOUT = Duration.ofSeconds(2);

    private static final Duration SHARED = Duration.ofSeconds(1);
    /** A member that has not applied an entry after this time is late. */
    private static final Duration LATE = Duration.ofSeconds(2);
    /** An older sample is not used to compute rates. */
    private static final Duration MAX_SAMPLE_AGE = Duration.ofSeconds(30);

    private final Supplier<Members> members;
    private final Predicate<NodeId> isStranger;
    private final Function<NodeId, Optional<Duration>> sinceAnswer;
    private final Ticker time;
    private @Nullable CompletableFuture<Sample> latest;
    private long requestedNanos;
    private @Nullable Sample earlier;

    /**
     * @param members returns another object after the node has taken a new id
     * @param isStranger returns true if the log of a member has another history
     * @param sinceAnswer returns how long ago a member last replied to this process
     */
    GroupWatch(
            Supplier<Members> members,
            Predicate<NodeId> isStranger,
            Function<NodeId, Optional<Duration>> sinceAnswer,
            Ticker time) {
        this.members = members;
        this.isStranger = isStranger;
        this.sinceAnswer = sinceAnswer;
        this.time = time;
    }

    /**
     * The state of the group at one moment.
     *
     * @param sinceAnswer for each unreachable member, the time since its last reply; without members that never replied
     * @param rates for each receiving member, the bytes per second from each sender; null until there are two samples
     */
    record Sample(
            long nanos,
            GroupOverview group,
            Map<NodeId, Duration> sinceAnswer,
            @Nullable Map<NodeId, Map<NodeId, Long>> rates) {}

    /**
     * The state of the group, at most a second old. Completes within {@link #TIMEOUT}, or a second later if the node is
     * closing.
     */
    CompletableFuture<Sample> sample() {
        CompletableFuture<Sample> pending = new CompletableFuture<>();
        synchronized (this) {
            long now = time.nanoTime();
            if (latest != null && (!latest.isDone() || now - requestedNanos < SHARED.toNanos())) {
                return latest;
            }
            latest = pending;
            requestedNanos = now;
        }
        // Starting from a completed future turns a thrown exception into a failed future. Otherwise the page would
        // hang.
        var responses = CompletableFuture.completedFuture(TIMEOUT)
                .thenCompose(timeout -> Callbacks.forPlugin(members.get().nodes(timeout)));
        var _ = Timeouts.failAfter(TIMEOUT.plusSeconds(1), responses)
                .exceptionally(failure -> onlyThisNode())
                .thenAccept(replies -> pending.complete(compare(replies)))
                .exceptionally(failure -> {
                    pending.completeExceptionally(failure);
                    return null;
                });
        return pending;
    }

    private Map<NodeId, MemberAnswer<NodeStatus>> onlyThisNode() {
        NodeStatus here = members.get().here();
        return Map.of(here.id(), new MemberAnswer.Answered<>(here));
    }

    private synchronized Sample compare(Map<NodeId, MemberAnswer<NodeStatus>> replies) {
        long now = time.nanoTime();
        Sample before = earlier;
        long age = before == null ? 0 : now - before.nanos();
        Set<NodeId> strangers = replies.keySet().stream().filter(isStranger).collect(Collectors.toSet());
        long due = before != null && age >= LATE.toNanos() ? before.group().committedIndex() : -1;
        GroupOverview overview =
                new GroupOverview(replies, strangers, members.get().slow(), due);
        Map<NodeId, Duration> contacts = new HashMap<>();
        overview.silent().keySet().forEach(id -> sinceAnswer.apply(id).ifPresent(since -> contacts.put(id, since)));
        Map<NodeId, Map<NodeId, Long>> rates =
                before == null || age > MAX_SAMPLE_AGE.toNanos() ? null : rates(before.group(), overview);
        Sample sample = new Sample(now, overview, contacts, rates);
        if (before == null || age >= LATE.toNanos()) {
            earlier = sample;
        }
        return sample;
    }

    static Map<NodeId, Map<NodeId, Long>> rates(GroupOverview before, GroupOverview now) {
        Map<NodeId, Map<NodeId, Long>> rates = new TreeMap<>();
        now.nodes().forEach((id, node) -> {
            NodeStatus then = before.nodes().get(id);
            if (then != null) {
                ProcessStatus from = then.process();
                ProcessStatus to = node.process();
                // Negative after a restart of the member.
                long millis = to.uptime().minus(from.uptime()).toMillis();
                Map<NodeId, Long> senders = new TreeMap<>();
                to.received().forEach((sender, bytes) -> {
                    long more = bytes - from.received().getOrDefault(sender, 0L);
                    if (millis > 0 && more > 0) {
                        senders.put(sender, (long) (more * 1000.0 / millis));
                    }
                });
                if (!senders.isEmpty()) {
                    rates.put(id, senders);
                }
            }
        });
        return rates;
    }
}
