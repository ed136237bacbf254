package io.filereplication.workaround;

import static org.apache.ratis.grpc.GrpcConfigKeys.MESSAGE_SIZE_MAX_DEFAULT;
import static org.apache.ratis.grpc.GrpcConfigKeys.MESSAGE_SIZE_MAX_KEY;
import static org.apache.ratis.server.RaftServerConfigKeys.Log.Appender.SNAPSHOT_CHUNK_SIZE_MAX_DEFAULT;
import static org.apache.ratis.server.RaftServerConfigKeys.Log.Appender.SNAPSHOT_CHUNK_SIZE_MAX_KEY;

import java.util.function.Consumer;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;

/**
 * Ratis does not check that a chunk of a snapshot fits into a gRPC message, so its transfer fails for ever once a file
 * is large enough. No state machine sees the size of the chunks.
 */
public final class SnapshotChunkFix {
    /** Space for the rest of the request, which has the file's name and the group's configuration. */
    private static final long HEADER_BYTES = 256 << 10;

    private SnapshotChunkFix() {}

    /** Returns true if Ratis can send a file of any size in chunks of the configured size. */
    public static boolean fits(RaftProperties properties) {
        long chunkBytes = properties
                .getSizeInBytes(SNAPSHOT_CHUNK_SIZE_MAX_KEY, SNAPSHOT_CHUNK_SIZE_MAX_DEFAULT)
                .getSize();
        return chunkBytes > 0 && chunkBytes <= messageBytes(properties) - HEADER_BYTES;
    }

    /** Replaces a chunk size that does not fit, and tells {@code log}. */
    public static void fitIntoMessage(RaftProperties properties, Consumer<String> log) {
        if (!fits(properties)) {
            long chunkBytes = Math.min(messageBytes(properties) / 2, SNAPSHOT_CHUNK_SIZE_MAX_DEFAULT.getSize());
            properties.setLong(SNAPSHOT_CHUNK_SIZE_MAX_KEY, chunkBytes);
            log.accept(SNAPSHOT_CHUNK_SIZE_MAX_KEY + " is set to " + chunkBytes + " bytes, so that a chunk fits into "
                    + MESSAGE_SIZE_MAX_KEY);
        }
    }

    /**
     * Replaces the limit 0 for chunks in flight. It means "unlimited", but Ratis multiplies each chunk's timeout by it.
     */
    public static void limitChunksInFlight(RaftProperties properties, Consumer<String> log) {
        String key = GrpcConfigKeys.Server.INSTALL_SNAPSHOT_REQUEST_ELEMENT_LIMIT_KEY;
        int byDefault = GrpcConfigKeys.Server.INSTALL_SNAPSHOT_REQUEST_ELEMENT_LIMIT_DEFAULT;
        if (properties.getInt(key, byDefault) == 0) {
            properties.setInt(key, byDefault);
            log.accept(key + " is set to " + byDefault + ", because with 0 each chunk of a snapshot times out at once");
        }
    }

    private static long messageBytes(RaftProperties properties) {
        return properties
                .getSizeInBytes(MESSAGE_SIZE_MAX_KEY, MESSAGE_SIZE_MAX_DEFAULT)
                .getSize();
    }
}
