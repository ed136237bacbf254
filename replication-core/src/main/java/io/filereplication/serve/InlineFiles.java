package io.filereplication.serve;

import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.wire.Protocol;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.ToIntBiFunction;
import java.util.stream.IntStream;

/**
 * Sends the bytes of small new files inside their hold request, which saves a put the round trip of the fetch.
 *
 * <p>This is only a shortcut, so it never waits. If the request, the {@linkplain InlineWindows window} or the bandwidth
 * limit lacks space for all of these files, the member fetches them. Thread-safe.
 */
final class InlineFiles implements WriteQuorum.Peers {
    private final WriteQuorum.Peers peers;
    private final ToIntBiFunction<NodeId, List<FileToHold>> requestCapacity;
    private final FileSender sender;
    private final ServeCapacity capacity;
    private final InlineWindows windows;
    private final ServeCounters counters;

    InlineFiles(
            WriteQuorum.Peers peers,
            ToIntBiFunction<NodeId, List<FileToHold>> requestCapacity,
            FileSender sender,
            ServeCapacity capacity,
            ServeCounters counters) {
        this.peers = peers;
        this.requestCapacity = requestCapacity;
        this.sender = sender;
        this.capacity = capacity;
        this.windows = capacity.inlineWindows;
        this.counters = counters;
    }

    @Override
    public List<HoldAnswer> hold(NodeId member, List<FileToHold> files) throws FetchException, InterruptedException {
        return peers.hold(member, files);
    }

    @Override
    public List<HoldAnswer> hold(NodeId member, List<FileToHold> files, Set<FileToHold> unsent)
            throws FetchException, InterruptedException {
        Predicate<FileToHold> isCandidate = file ->
                file.sizeBytes() > 0 && file.sizeBytes() <= Protocol.MAX_INLINE_FILE_BYTES && unsent.contains(file);
        int bytes = (int) files.stream()
                .filter(isCandidate)
                .mapToLong(FileToHold::sizeBytes)
                .sum();
        if (bytes == 0 || mayTakeChain(files)) {
            return peers.hold(member, files);
        }
        long startNanos = capacity.scheduler.nanoTime();
        long sentBefore = counters.sentBytes(member);
        boolean areHeld = false;
        try {
            List<HoldAnswer> responses = send(member, files, isCandidate, bytes);
            areHeld = IntStream.range(0, files.size())
                    .filter(i -> isCandidate.test(files.get(i)))
                    .allMatch(i -> responses.get(i).state() == HoldAnswer.State.HELD);
            return responses;
        } finally {
            if (areHeld) {
                // A member that had the content already has proven nothing about the link.
                long sentBytes = Math.min(bytes, counters.sentBytes(member) - sentBefore);
                windows.onHeld(member, sentBytes, Duration.ofNanos(capacity.scheduler.nanoTime() - startNanos));
            } else {
                windows.onNotHeld(member);
            }
        }
    }

    /** Returns true if the members may relay the small files to each other, so that this node sends only one copy. */
    private static boolean mayTakeChain(List<FileToHold> files) {
        return Chain.occupiesLink(
                files.stream().mapToLong(FileToHold::sizeBytes).filter(size -> !Chain.isRelayed(size)));
    }

    private List<HoldAnswer> send(NodeId member, List<FileToHold> files, Predicate<FileToHold> isCandidate, int bytes)
            throws FetchException, InterruptedException {
        if (capacity.sendsSlowly()
                || bytes > requestCapacity.applyAsInt(member, files)
                || !windows.tryAcquire(member, bytes)) {
            return peers.hold(member, files);
        }
        try {
            boolean hasBandwidth = capacity.outgoing.take(member, bytes) == 0;
            List<FileToHold> request = files.stream()
                    .map(file -> hasBandwidth && isCandidate.test(file) ? withBytes(member, file) : file)
                    .toList();
            List<HoldAnswer> responses = peers.hold(member, request);
            for (int i = 0; i < request.size(); i++) {
                if (request.get(i).inline() != null && responses.get(i).state() != HoldAnswer.State.HELD) {
                    windows.onWasted(member, request.get(i).sizeBytes());
                }
            }
            return responses;
        } finally {
            windows.release(member, bytes);
        }
    }

    private FileToHold withBytes(NodeId member, FileToHold file) {
        ByteBuffer bytes = sender.read(member, file);
        if (bytes == null) {
            return file;
        }
        counters.sent(member, bytes.remaining());
        counters.file(member);
        return file.withInline(bytes);
    }
}
