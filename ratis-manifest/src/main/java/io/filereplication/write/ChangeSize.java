package io.filereplication.write;

import io.filereplication.FilePath;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.LogEntries;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * Counts the operations of a {@link ChangeDraft} and their bytes in the log. A check that fails throws
 * {@link IllegalArgumentException}, and changes nothing. Not thread-safe.
 */
final class ChangeSize {
    private static final int EMPTY_BYTES = bytesWithoutOperations(ByteString.EMPTY);

    private final int maxBytes;
    /** The bytes of each path's operation. */
    private final Map<FilePath, Integer> operations = new HashMap<>();

    private long operationBytes;
    private int otherBytes = EMPTY_BYTES;

    ChangeSize(int maxBytes) {
        this.maxBytes = maxBytes;
    }

    /** Throws unless these paths can get operations with these numbers of bytes, in place of their present ones. */
    void requireSpace(Map<FilePath, Integer> next) {
        int count = operations.size();
        long bytes = otherBytes + operationBytes;
        for (Map.Entry<FilePath, Integer> each : next.entrySet()) {
            count += operations.containsKey(each.getKey()) ? 0 : 1;
            bytes += each.getValue() - operations.getOrDefault(each.getKey(), 0);
        }
        if (count > Change.MAX_OPERATIONS) {
            throw new IllegalArgumentException("The change would have " + count + " puts and deletes, but at most "
                    + Change.MAX_OPERATIONS + " are allowed: split it");
        }
        requireBytes(bytes);
    }

    /** Counts the operation of a path. With 0 bytes, the path has none. */
    void set(FilePath path, int bytes) {
        Integer before = bytes == 0 ? operations.remove(path) : operations.put(path, bytes);
        operationBytes += bytes - (before == null ? 0 : before);
    }

    /** Checks and counts the application's bytes. */
    void attach(ByteString application) {
        int bytes = bytesWithoutOperations(application);
        requireBytes(bytes + operationBytes);
        otherBytes = bytes;
    }

    /** Checks the complete change, which also has the attributes of its fences and those of {@link S3Files}. */
    void requireFits(Change change) {
        requireBytes(bytesInAnyRound(change));
    }

    private void requireBytes(long bytes) {
        if (bytes > maxBytes) {
            throw new IllegalArgumentException("The paths, attributes and attached bytes of the change would take "
                    + bytes + " bytes, but a log entry holds at most " + maxBytes + ": split it");
        }
    }

    private static int bytesWithoutOperations(ByteString application) {
        return bytesInAnyRound(new Change(ChangeDraft.NO_ROUND, List.of(), List.of(), application));
    }

    private static int bytesInAnyRound(Change change) {
        return LogEntries.encode(change.inRound(Long.MAX_VALUE)).bytes();
    }
}
