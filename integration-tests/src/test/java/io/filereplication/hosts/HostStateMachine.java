package io.filereplication.hosts;

import java.nio.ByteBuffer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.statemachine.impl.BaseStateMachine;

/** Counts the bytes that clients write to the data stream. It takes no snapshots, so its log is never purged. */
final class HostStateMachine extends BaseStateMachine {
    private final AtomicLong streamedBytes = new AtomicLong();

    long streamedBytes() {
        return streamedBytes.get();
    }

    /** Ratis notifies every new member. Null means that there is no snapshot. */
    @Override
    public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
        return CompletableFuture.supplyAsync(() -> null);
    }

    @Override
    public CompletableFuture<DataStream> stream(RaftClientRequest request) {
        return CompletableFuture.completedFuture(new CountingStream());
    }

    private final class CountingStream implements DataStream, DataChannel {
        private volatile boolean isOpen = true;

        @Override
        public DataChannel getDataChannel() {
            return this;
        }

        @Override
        public int write(ByteBuffer bytes) {
            int count = bytes.remaining();
            bytes.position(bytes.limit());
            streamedBytes.addAndGet(count);
            return count;
        }

        @Override
        public void force(boolean metadata) {}

        @Override
        public boolean isOpen() {
            return isOpen;
        }

        @Override
        public void close() {
            isOpen = false;
        }

        @Override
        public CompletableFuture<?> cleanUp() {
            return CompletableFuture.completedFuture(null);
        }
    }
}
