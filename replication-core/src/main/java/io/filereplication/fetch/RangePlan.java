package io.filereplication.fetch;

import io.filereplication.wire.Protocol;
import io.filereplication.wire.WantedRange;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Divides the missing bytes of the files into requests of at most {@link BufferLimits#requestBytes}. A large file needs
 * several requests, and many small files share one. Files that already have an outcome are left out.
 */
final class RangePlan {
    private final List<FileReception> files;
    private final int requestBytes;
    private int current;
    private long planned = -1;

    RangePlan(List<FileReception> files, int requestBytes) {
        this.files = files;
        this.requestBytes = requestBytes;
    }

    /** The content of a request: its ranges, and the file of each range. */
    record Step(List<WantedRange> ranges, List<FileReception> files) {
        /** The number of requested file bytes. */
        long bytes() {
            return ranges.stream().mapToLong(WantedRange::length).sum();
        }
    }

    /** The next request; null if everything was requested. */
    @Nullable
    Step next() {
        List<WantedRange> ranges = new ArrayList<>();
        List<FileReception> targets = new ArrayList<>();
        long budget = requestBytes;
        int nameBytes = 0;
        while (current < files.size()
                && ranges.size() < Protocol.MAX_ITEMS
                && nameBytes < Protocol.NAME_BYTES_OF_ANY_LINK) {
            FileReception file = files.get(current);
            if (file.isOver()) {
                advance();
                continue;
            }
            planned = planned < 0 ? file.position() : planned;
            long missing = file.end() - planned;
            long length = missing <= budget ? missing : budget - budget % Protocol.CHUNK_BYTES;
            if (length == 0) {
                break;
            }
            ranges.add(WantedRange.of(file.entry(), planned, length));
            targets.add(file);
            budget -= length;
            nameBytes += file.entry().path().utf8Length();
            planned += length;
            if (planned == file.entry().sizeBytes()) {
                advance();
            }
        }
        return ranges.isEmpty() ? null : new Step(ranges, targets);
    }

    private void advance() {
        current++;
        planned = -1;
    }
}
