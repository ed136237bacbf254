package io.filereplication.status;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import java.io.IOException;
import java.util.Collection;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/** Sends a request to one member of the group and returns the reply. Thread-safe. */
public interface MemberTransport {
    /** The other current members of the group. */
    Set<NodeId> others();

    /** Sends the request once, without retries. Does not block. The future may never complete. */
    CompletableFuture<ByteString> send(NodeId member, ByteString request);

    /**
     * Like {@link #send}, for a periodic request that the groups of a server may share. The member may have got it
     * shortly before this call.
     */
    default CompletableFuture<ByteString> poll(NodeId member, ByteString request) {
        return send(member, request);
    }

    /** Returns a transport of {@code self} to the others of {@code group}. */
    static MemberTransport of(
            NodeId self,
            Supplier<Collection<RaftPeer>> group,
            BiFunction<NodeId, ByteString, CompletableFuture<ByteString>> sender) {
        return new MemberTransport() {
            @Override
            public Set<NodeId> others() {
                Set<NodeId> all = new TreeSet<>();
                group.get().forEach(peer -> all.add(RaftIds.nodeId(peer)));
                all.remove(self);
                return all;
            }

            @Override
            public CompletableFuture<ByteString> send(NodeId member, ByteString request) {
                return sender.apply(member, request);
            }
        };
    }

    /** A member cannot be reached, because its secret or its TLS settings differ. The message has the way out. */
    final class MismatchException extends IOException {
        private static final long serialVersionUID = 1;

        public MismatchException(String reason, Throwable cause) {
            super(reason, cause);
        }
    }
}
