package io.filereplication.fetch;

import io.filereplication.FileToHold;
import io.filereplication.NodeId;
import io.filereplication.fetch.Need.Wanted;
import io.filereplication.wire.Protocol;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;

/**
 * The hold requests that wait for one member, and the limits of the messages that carry them. Bulk work, such as a
 * tree, has a lane of its own, so that a single put does not wait behind thousands of files.
 *
 * <p>Guarded by the lock of the {@link WriteQuorum}, except for {@link #isFull} and {@link #resizeMessages}.
 */
final class HoldQueue {
    private static final int MAX_MESSAGES_PER_LANE = 2;
    /**
     * The limit on messages in flight to one member. Each of the two lanes can always send one, and one of the member's
     * four request permits stays free for the {@link Forwarder} and other groups.
     */
    private static final int MAX_MESSAGES_PER_MEMBER = 3;
    /**
     * When a lane reaches this length, finished requests are removed. Otherwise the lane of an unreachable member could
     * grow forever.
     */
    private static final int QUEUE_CLEANUP_LENGTH = 32_768;

    final NodeId member;

    private final BiConsumer<HoldQueue, Lane> sender;
    private final Lane single = new Lane();
    private final Lane bulk = new Lane();
    /** Limits the paths and attributes in one message. Grows while the member responds quickly. */
    private volatile int maxNameBytes = Protocol.NAME_BYTES_OF_ANY_LINK;

    /** Requests that wait to be sent, and the number of messages in flight. */
    static final class Lane {
        private final Deque<HoldRequest> waiting = new ArrayDeque<>();
        private int messages;
        /**
         * True if the member replied HELD for all small files of the last full message, and more requests are waiting.
         * Otherwise bulk work is sent one message at a time: a member that works off a backlog must get the files in
         * the same order as its relay, and two messages can overtake each other.
         */
        private boolean keepsUp;
    }

    /**
     * Creates an empty queue.
     *
     * @param sender must not block. It starts a worker, which calls {@link #take} and later {@link #onMessageEnd}
     */
    HoldQueue(NodeId member, BiConsumer<HoldQueue, Lane> sender) {
        this.member = member;
        this.sender = sender;
    }

    void add(HoldRequest request) {
        Lane lane = request.wanted.need.isBulk ? bulk : single;
        if (lane.waiting.size() >= QUEUE_CLEANUP_LENGTH) {
            lane.waiting.removeIf(HoldRequest::isOver);
        }
        lane.waiting.add(request);
        wake(lane);
    }

    private void wake(Lane lane) {
        int maxMessages = lane.keepsUp || lane.equals(single) ? MAX_MESSAGES_PER_LANE : 1;
        if (single.messages + bulk.messages < MAX_MESSAGES_PER_MEMBER
                && lane.messages < maxMessages
                && !lane.waiting.isEmpty()) {
            lane.messages++;
            sender.accept(this, lane);
        }
    }

    /**
     * Takes the requests of the next message. Single puts share a message only up to {@link Chain#BATCH_BYTES}, because
     * a member fetches more than that in the background, where a failing relay delays the files for seconds. Tiny
     * files, and the polls of large ones, overtake the puts that do not fit.
     */
    List<HoldRequest> take(Lane lane) {
        List<HoldRequest> taken = new ArrayList<>();
        long bytes = 0;
        long limitedBytes = 0;
        int nameBytes = 0;
        Iterator<HoldRequest> waiting = lane.waiting.iterator();
        while (waiting.hasNext() && !isFull(taken.size(), bytes, nameBytes)) {
            HoldRequest request = waiting.next();
            Wanted wanted = request.wanted;
            long size = request.messageBytes();
            if (request.isOver()) {
                waiting.remove();
                continue;
            }
            boolean isLimited = size > Chain.TINY_BYTES && !Chain.isRelayed(size) && !wanted.need.isBulk;
            limitedBytes += isLimited ? size : 0;
            if (!isLimited || limitedBytes <= Chain.BATCH_BYTES || wanted.need == taken.get(0).wanted.need) {
                waiting.remove();
                taken.add(request);
                bytes += size;
                nameBytes += nameBytes(wanted.file);
            }
        }
        return taken;
    }

    /** {@code keepsUp} is true if the message was full, and the member has replied HELD for all its small files. */
    void onMessageEnd(Lane lane, boolean keepsUp) {
        lane.messages--;
        lane.keepsUp = keepsUp && !lane.waiting.isEmpty();
        wake(single);
        wake(bulk);
        wake(bulk); // twice, because this lane may now send two messages
    }

    boolean isFull(int files, long bytes, int nameBytes) {
        return files >= Protocol.MAX_HELD_FILES || bytes >= Protocol.MAX_RESPONSE_BYTES || nameBytes >= maxNameBytes;
    }

    /** Allows longer messages after a quick response, and only short ones after a slow response or a failure. */
    void resizeMessages(int nameBytes, boolean isQuick) {
        maxNameBytes = isQuick ? Math.max(maxNameBytes, 2 * nameBytes) : Protocol.NAME_BYTES_OF_ANY_LINK;
    }

    /** Counts each character of an attribute as one byte, which is exact enough for a soft limit. */
    static int nameBytes(FileToHold file) {
        int bytes = file.path().utf8Length();
        for (Map.Entry<String, String> attribute : file.attributes().asMap().entrySet()) {
            bytes += attribute.getKey().length() + attribute.getValue().length();
        }
        return bytes;
    }
}
