package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.status.MemberLog;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.StatusMessages;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the log of this group apart from logs of another history. Two histories exist if nodes began the same group twice, for
 * example after a majority lost its Raft directories. Raft itself does not notice: the entries have the same terms and indexes, so
 * followers take entries of the other log for their own, and manifests differ without a word.
 *
 * <p>A member's votes and entries count only after it has named the history of its log. It is asked by a stale read, which needs no
 * leader. All known members are also asked every {@link #LOOK}, so that an operator hears of another history.
 *
 * <p>Thread-safe. Never blocks.
 */
public final class LogIdentity {
    /** How long a Raft message waits for the sender's answer. The sender of a refused message tries again. */
    private static final Duration MESSAGE_DELAY = Duration.ofSeconds(2);

    private static final Duration ANSWER_LIMIT = Duration.ofSeconds(5);
    private static final Duration LOOK = Duration.ofSeconds(10);
    /** Maximum number of senders outside the configuration whose addresses are remembered. */
    private static final int MAX_STRANGERS = 100;

    private static final CompletableFuture<Optional<String>> WELCOME =
            CompletableFuture.completedFuture(Optional.empty());

    private final NodeId self;
    private final Supplier<@Nullable UUID> ownHistory;
    private final Supplier<Collection<RaftPeer>> members;
    private final MemberTransport questions;
    private final Scheduler time;
    private final boolean isOfApplication;
    /** Senders that are neither members nor listed, with the addresses from their own messages. */
    private final Map<RaftPeerId, RaftPeer> strangers = new ConcurrentHashMap<>();

    /** When each member last answered a question. */
    private final Map<NodeId, Long> answeredNanos = new ConcurrentHashMap<>();

    /** Members that answer, and have another history. */
    private final Set<NodeId> others = new ConcurrentSkipListSet<>();

    /** The same, but a member that falls silent stays. */
    private final Set<NodeId> lastKnownOthers = ConcurrentHashMap.newKeySet();

    private volatile CompletableFuture<Optional<String>> admission = WELCOME;
    private volatile BooleanSupplier isOutside = () -> false;
    private volatile BooleanSupplier isAbsent = () -> false;
    private volatile boolean hasLostLog;
    private volatile boolean asks = true;

    /**
     * @param ownHistory returns the history of the committed entries in this node's log, or null if there is none yet
     * @param members returns the members and the nodes that the settings list
     * @param client makes the client that asks the peers of the given list
     * @param isOfApplication true if the application's own state machine contains the manifest. Such a member need not answer: without
     *     an answer, its messages pass
     */
    public LogIdentity(
            NodeId self,
            Supplier<@Nullable UUID> ownHistory,
            Supplier<Collection<RaftPeer>> members,
            Function<Supplier<Collection<RaftPeer>>, MemberTransport> client,
            Scheduler time,
            boolean isOfApplication) {
        this.self = self;
        this.ownHistory = ownHistory;
        this.members = members;
        this.questions = client.apply(this::peers);
        this.time = time;
        this.isOfApplication = isOfApplication;
    }

    NodeId self() {
        return self;
    }

    /** A connection's sender. After a restart, a member has a new connection, and is asked again. */
    static final class Sender {
        private @Nullable CompletableFuture<MemberLog> answer;
    }

    /** Begins to ask all known members, again and again. */
    public void begin() {
        try {
            Collection<RaftPeer> peers = peers();
            answeredNanos
                    .keySet()
                    .retainAll(peers.stream()
                            .map(peer -> NodeId.of(peer.getId().toString()))
                            .toList());
            for (RaftPeer peer : peers) {
                var unused = ask(NodeId.of(peer.getId().toString()));
            }
        } finally {
            time.schedule(LOOK, () -> time.executeSoon(this::begin));
        }
    }

    /** The plugin closes its clients. From now on, the answers that are here decide. */
    public void stopAsking() {
        asks = false;
    }

    /**
     * Lets no message pass before {@code decision}. Its result is the reason to refuse all messages, or nothing.
     *
     * @param absent true while the group is known to lack this node. Only then may a leader add it. Ratis marks messages to an old member in
     *     the same way after it has restarted their sender
     */
    public void openAfter(CompletableFuture<Optional<String>> decision, BooleanSupplier absent) {
        isAbsent = absent;
        admission = decision;
    }

    /**
     * Lets only messages pass that add this node, while {@code condition} is true: its log is empty, and it began without a list of
     * members. If somebody takes such a node for a member, it has lost its log, and must not vote again.
     */
    public void onlyAddedWhile(BooleanSupplier condition) {
        isOutside = condition;
    }

    /**
     * Decides about a Raft message. Completes with the reason why the message must not be processed, or with nothing.
     *
     * @param address the sender's address, if the message contains it
     * @param isAdding true if the sender is adding this node to the group
     */
    CompletableFuture<Optional<String>> refusal(
            Sender sender, NodeId from, @Nullable RaftPeer address, boolean isAdding) {
        CompletableFuture<Optional<String>> decision = admission;
        if (!decision.isDone() && !(isAdding && isAbsent.getAsBoolean())) {
            return within(decision, self + " asks the other members about the group before it takes part")
                    .thenCompose(reason -> reason.isPresent()
                            ? CompletableFuture.completedFuture(reason)
                            : refusal(sender, from, address, false));
        }
        if (decision.isDone() && decision.join().isPresent()) {
            return decision;
        }
        if (!isAdding && isOutside.getAsBoolean()) {
            hasLostLog = true;
            return CompletableFuture.completedFuture(Optional.of(self + " has lost its log, and must not vote again"));
        }
        if (!asks) {
            return lastKnownOthers.contains(from) ? CompletableFuture.completedFuture(ofAnotherHistory(from)) : WELCOME;
        }
        String own = own();
        if (own == null) {
            // A log without a history takes what the leader sends.
            return WELCOME;
        }
        CompletableFuture<MemberLog> answer;
        synchronized (sender) {
            answer = sender.answer;
            if (answer == null || isUseless(answer, own)) {
                if (!knows(from, address)) {
                    // Ratis refuses votes for candidates that are not members. All other messages contain the address.
                    return WELCOME;
                }
                answer = ask(from);
                sender.answer = answer;
            }
        }
        return within(
                answer.handle((said, failure) -> refusal(from, said, failure)),
                from + " has not said yet to which history of the group it belongs");
    }

    private static CompletableFuture<Optional<String>> within(
            CompletableFuture<Optional<String>> decision, String otherwise) {
        return decision.copy().completeOnTimeout(Optional.of(otherwise), MESSAGE_DELAY.toNanos(), TimeUnit.NANOSECONDS);
    }

    /** Returns true if a new answer may be better. A member's log may get a history, or another one, while its process runs. */
    private static boolean isUseless(CompletableFuture<MemberLog> answer, String own) {
        return answer.isCompletedExceptionally()
                || (answer.isDone() && !answer.join().fits(own));
    }

    private Optional<String> refusal(NodeId from, @Nullable MemberLog said, @Nullable Throwable failure) {
        String own = own();
        if (said == null) {
            return Optional.of(from + " does not say to which history of the group it belongs: " + failure);
        }
        return own == null || said.fits(own) ? Optional.empty() : ofAnotherHistory(from);
    }

    private Optional<String> ofAnotherHistory(NodeId member) {
        return Optional.of(member + " belongs to another history of the group than " + self);
    }

    /** Returns true if this node's log has a history. */
    boolean hasOwn() {
        return ownHistory.get() != null;
    }

    private @Nullable String own() {
        UUID history = ownHistory.get();
        return history == null ? null : history.toString();
    }

    private boolean knows(NodeId member, @Nullable RaftPeer address) {
        RaftPeerId id = RaftPeerId.valueOf(member.value());
        if (members.get().stream().anyMatch(peer -> peer.getId().equals(id))) {
            return true;
        }
        if (address != null && strangers.size() < MAX_STRANGERS) {
            strangers.put(id, address);
        }
        return strangers.containsKey(id);
    }

    private Collection<RaftPeer> peers() {
        Map<RaftPeerId, RaftPeer> peers = new LinkedHashMap<>(strangers);
        members.get().forEach(peer -> peers.put(peer.getId(), peer));
        peers.remove(RaftPeerId.valueOf(self.value()));
        return peers.values();
    }

    /** Asks a member about its log, and remembers if the log has another history. */
    public CompletableFuture<MemberLog> ask(NodeId member) {
        return question(member, StatusMessages.questionAboutLog(self))
                .thenApply(answer -> decode(member, answer))
                .orTimeout(ANSWER_LIMIT.toNanos(), TimeUnit.NANOSECONDS)
                .exceptionally(failure -> {
                    if (isOfApplication || isRefused(failure)) {
                        return silent(member);
                    }
                    throw new CompletionException(failure);
                })
                .whenComplete((said, failure) -> note(member, said));
    }

    /** An application's own state machine may answer every query with nothing, or with something else. */
    private static MemberLog decode(NodeId member, ByteString answer) {
        try {
            return StatusMessages.decodeLog(answer);
        } catch (IllegalArgumentException e) {
            return silent(member);
        }
    }

    /** The log of a member that cannot tell its history. */
    private static MemberLog silent(NodeId member) {
        return new MemberLog(member, false, null, "", Set.of(), false, false);
    }

    /** Returns true if the member's state machine refused the question. */
    private static boolean isRefused(Throwable failure) {
        Throwable cause = failure;
        while (cause instanceof CompletionException && cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause instanceof StateMachineException;
    }

    private void note(NodeId member, @Nullable MemberLog said) {
        String own = own();
        if (said != null && own != null && said.hasOther(own)) {
            others.add(member);
            lastKnownOthers.add(member);
        } else {
            others.remove(member);
            if (said != null && said.history() != null) {
                lastKnownOthers.remove(member);
            }
        }
    }

    /** Sends the questions of this node's users to {@code group}. Members with another history answer, too. */
    public MemberTransport transport(Supplier<Collection<RaftPeer>> group) {
        return new MemberTransport() {
            @Override
            public Set<NodeId> others() {
                Set<NodeId> all = new TreeSet<>();
                group.get().forEach(peer -> all.add(NodeId.of(peer.getId().toString())));
                all.remove(self);
                return all;
            }

            @Override
            public CompletableFuture<ByteString> ask(NodeId member, ByteString question) {
                return question(member, question);
            }
        };
    }

    private CompletableFuture<ByteString> question(NodeId member, ByteString question) {
        return questions.ask(member, question).whenComplete((answer, failure) -> {
            if (failure == null) {
                answeredNanos.put(member, time.nanoTime());
            }
        });
    }

    /** How long ago the member last answered this process; empty if it never did. Members are asked every {@link #LOOK}. */
    public Optional<Duration> sinceAnswer(NodeId member) {
        return Optional.ofNullable(answeredNanos.get(member)).map(at -> Duration.ofNanos(time.nanoTime() - at));
    }

    /** Returns true if the member's log is known to have another history. */
    public boolean isOther(NodeId member) {
        return others.contains(member);
    }

    /** Sentences for an operator about a lost log, and about members with another history. */
    public List<String> problems() {
        List<String> problems = new ArrayList<>();
        if (hasLostLog && isOutside.getAsBoolean()) {
            problems.add("The group has the member " + self
                    + ", but the log of this node is empty. A node that lost its log must not"
                    + " vote again: run 'member remove " + self + "' on a member, and start this node under a new id");
        }
        List<NodeId> now = List.copyOf(others);
        if (!now.isEmpty()) {
            problems.add(names(now) + (now.size() == 1 ? " belongs" : " belong")
                    + " to another history of this group: the group was begun twice. Neither side takes votes or log"
                    + " entries of the other. Choose one history, and add the nodes of the other under new ids with"
                    + " --join and 'member add'");
        }
        return problems;
    }

    /** Joins names for a sentence: {@code n1, n2 and n3}. */
    public static String names(Collection<NodeId> nodes) {
        List<String> names = nodes.stream().map(NodeId::value).toList();
        int last = names.size() - 1;
        return last == 0 ? names.get(0) : String.join(", ", names.subList(0, last)) + " and " + names.get(last);
    }
}
