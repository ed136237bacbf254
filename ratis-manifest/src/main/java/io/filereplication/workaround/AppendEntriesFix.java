package io.filereplication.workaround;

import io.filereplication.time.Timeouts;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.util.JavaUtils;
import org.jspecify.annotations.Nullable;

/**
 * Works around two bugs of a follower in Ratis 3.3.0.
 *
 * <p><b>It confirms log entries before they are on its disk.</b> This happens to entries that the leader sends again
 * after a lost connection, to those that replace entries of an earlier leader, and to the first of the log. If the disk
 * then fails to write such an entry, or the process ends, a committed change can be lost, and the follower never gets
 * the entry again. The fix delays the confirmation until the entries are on the disk. If that takes too long, it
 * replaces the confirmation by a request to send everything again that is not on disk. No thread of Ratis waits.
 *
 * <p>A log that has failed even reports success for a truncation and for the writes after it, without performing them,
 * and its flush index still counts the old entries. The fix therefore lets a replacement begin only when the whole log
 * is on the disk. A failed log always has an entry that is not, so it is never truncated, and its flush index stays
 * true. Rejecting a request is safe for Raft, because it equals the loss of a message.
 *
 * <p><b>It commits one entry too many if a request names no previous entry.</b> Requests with the first entries of the
 * log are of this kind, and some heartbeats. That entry may come from an earlier leader and may never have been
 * committed. The follower then rejects the leader's entry forever, even after a restart. This happens in new groups on
 * busy machines, if the first leader loses its quorum at once. The fix lowers the commit index in such requests to the
 * last entry that they contain. Ratis's own calculation then gives the right result: see
 * {@code ServerImplUtils.effectiveCommitIndex}.
 */
public final class AppendEntriesFix implements ServerInterceptor {
    /** After this time, the leader is told the truth instead. It then sends the entries again, with growing pauses. */
    private static final Duration FLUSH_TIMEOUT = Duration.ofSeconds(1);

    /**
     * Polls the flush index again soon, on a timer that is never closed. A server can outlive the plugin, and needs the
     * fix until its end.
     */
    private static final Executor SOON = Timeouts.after(Duration.ofMillis(1));

    private final Supplier<@Nullable RaftServer> server;
    /**
     * The first index of each replacement of an earlier leader's entries that is not on the disk yet. The key is not
     * the group's id, because a replacement never ends if its log is closed, and the group may be added again.
     */
    private final Map<RaftLog, Collection<Long>> replacements = Collections.synchronizedMap(new WeakHashMap<>());

    /** {@code server} returns null until the server is known; until then, confirmations pass unchecked. */
    public AppendEntriesFix(Supplier<@Nullable RaftServer> server) {
        this.server = server;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        return new InterceptedCall<>(new Replies<>(call), headers, handler, (message, intercepted) -> {
            if (!(message instanceof AppendEntriesRequestProto request)) {
                return message;
            }
            AppendEntriesRequestProto safe = withSafeCommit(request);
            replaceEntries(safe, intercepted);
            return safe;
        });
    }

    private static AppendEntriesRequestProto withSafeCommit(AppendEntriesRequestProto request) {
        int last = request.getEntriesCount() - 1;
        return request.hasPreviousLog() || request.getLeaderCommit() <= last
                ? request
                : request.toBuilder().setLeaderCommit(last).build();
    }

    /**
     * If the request replaces entries of an earlier leader, gives it to Ratis here, and notes the replacement until it
     * is on the disk. Until then, Ratis's flush index still counts the old entries. Only this call has a future that
     * ends with the replacement: a reply is lost with its connection. Ratis then gets the request again as usual, and
     * finds all entries there.
     */
    private void replaceEntries(AppendEntriesRequestProto request, InterceptedCall<?, ?> call) {
        RaftServer running = server.get();
        RaftGroupIdProto group = request.getServerRequest().getRaftGroupId();
        RaftLog log = request.getEntriesCount() == 0 ? null : log(running, group);
        OptionalLong first = log == null ? OptionalLong.empty() : firstReplaced(log, request);
        if (running == null || log == null || first.isEmpty()) {
            return;
        }
        if (!isFlushed(log, lastOnDisk(running, group))) {
            call.reject("Has not written the log entries that the request replaces");
            return;
        }
        Collection<Long> pending = replacements.computeIfAbsent(log, absent -> new ConcurrentLinkedQueue<>());
        pending.add(first.getAsLong());
        TermIndex last = TermIndex.valueOf(request.getEntries(request.getEntriesCount() - 1));
        CompletableFuture<?> done;
        try {
            done = running.appendEntriesAsync(request.toBuilder()
                    .setLeaderCommit(RaftLog.INVALID_LOG_INDEX)
                    .build());
        } catch (IOException | RuntimeException e) {
            done = CompletableFuture.failedFuture(e);
        }
        var _ = done.whenComplete((reply, error) -> {
            // After a failed write, the log worker of Ratis does nothing more, and its flush index stays wrong.
            Throwable cause = error == null ? null : JavaUtils.unwrapCompletionException(error);
            boolean logFailed = cause instanceof IOException && log.contains(last);
            if (!logFailed) {
                pending.remove(first.getAsLong());
            }
        });
    }

    /** Returns true if all entries of this open log are on the disk, which is never so after a failed write. */
    public boolean hasWrittenItsLog(RaftServer.Division division) {
        return isFlushed(division.getRaftLog(), lastOnDisk(division.getRaftLog()));
    }

    /** Returns true if the log ends at or before {@code onDisk}. Only such a log may be truncated. */
    private static boolean isFlushed(RaftLog log, long onDisk) {
        TermIndex last = log.getLastEntryTermIndex();
        return last == null || last.getIndex() <= onDisk;
    }

    private static OptionalLong firstReplaced(RaftLog log, AppendEntriesRequestProto request) {
        TermIndex last = log.getLastEntryTermIndex();
        return request.getEntriesList().stream()
                .takeWhile(entry -> last != null && entry.getIndex() <= last.getIndex())
                .filter(entry -> isOther(log.getTermIndex(entry.getIndex()), entry))
                .mapToLong(LogEntryProto::getIndex)
                .findFirst();
    }

    private static boolean isOther(@Nullable TermIndex own, LogEntryProto entry) {
        return own != null && own.getTerm() != entry.getTerm();
    }

    /** Returns the log of any group of the server, or null if it is not open. */
    static @Nullable RaftLog log(@Nullable RaftServer running, RaftGroupIdProto group) {
        if (running == null) {
            return null;
        }
        try {
            RaftServer.Division division = running.getDivision(RaftGroupId.valueOf(group.getId()));
            return hasOpenLog(division) ? division.getRaftLog() : null;
        } catch (IOException e) {
            return null; // The group was removed.
        }
    }

    static boolean hasOpenLog(RaftServer.Division division) {
        try {
            return division.getRaftLog().isOpened();
        } catch (IllegalStateException e) {
            return false; // The server is just opening the group.
        }
    }

    /**
     * Returns the reply if it is true, and null if it may become true soon. After {@code end}, returns a true reply
     * instead.
     */
    private @Nullable AppendEntriesReplyProto settled(AppendEntriesReplyProto reply, long end) {
        RaftServer running = server.get();
        if (running == null || reply.getResult() != AppendResult.SUCCESS) {
            return reply;
        }
        long onDisk = lastOnDisk(running, reply.getServerReply().getRaftGroupId());
        if (onDisk >= reply.getMatchIndex()) {
            return reply;
        }
        return System.nanoTime() - end < 0
                ? null
                : reply.toBuilder()
                        .setResult(AppendResult.INCONSISTENCY)
                        .setNextIndex(onDisk + 1)
                        .setMatchIndex(RaftLog.INVALID_LOG_INDEX)
                        .build();
    }

    private long lastOnDisk(RaftServer running, RaftGroupIdProto group) {
        RaftLog log = log(running, group);
        return log == null ? RaftLog.INVALID_LOG_INDEX : lastOnDisk(log);
    }

    private long lastOnDisk(RaftLog log) {
        // Must be read before the flush index, which is right when a replacement has ended.
        long unreplaced = replacements.getOrDefault(log, List.of()).stream()
                .mapToLong(first -> first - 1)
                .min()
                .orElse(Long.MAX_VALUE);
        return Math.min(unreplaced, log.getFlushIndex());
    }

    /**
     * Sends the replies of one stream in their order. The first one that waits for the disk delays the others, except
     * heartbeats.
     */
    private final class Replies<Q, R> extends SimpleForwardingServerCall<Q, R> {
        private final Queue<Waiting> waiting = new ArrayDeque<>();

        private record Waiting(AppendEntriesReplyProto reply, long end) {}

        Replies(ServerCall<Q, R> call) {
            super(call);
        }

        @Override
        public void sendMessage(R message) {
            synchronized (waiting) {
                if (message instanceof AppendEntriesReplyProto reply && !reply.getIsHearbeat()) {
                    waiting.add(new Waiting(reply, System.nanoTime() + FLUSH_TIMEOUT.toNanos()));
                    if (waiting.size() == 1) {
                        sendSettled();
                    }
                } else {
                    super.sendMessage(message);
                }
            }
        }

        @SuppressWarnings("unchecked") // Each corrected message has the type of the original.
        private void sendSettled() {
            synchronized (waiting) {
                while (!waiting.isEmpty()) {
                    Waiting next = waiting.element();
                    AppendEntriesReplyProto reply = settled(next.reply(), next.end());
                    if (reply == null) {
                        SOON.execute(this::sendSettled);
                        return;
                    }
                    waiting.remove();
                    super.sendMessage((R) reply);
                }
            }
        }

        /** Drops the replies that wait. The leader sends entries again that were not confirmed. */
        @Override
        public void close(Status status, Metadata trailers) {
            synchronized (waiting) {
                waiting.clear();
                super.close(status, trailers);
            }
        }
    }
}
