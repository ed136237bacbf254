package io.filereplication.status;

import io.filereplication.NodeId;
import io.filereplication.status.proto.StatusProtocol.NodeStatusProto;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;

/** The requests with which a node finds out if its log entries reach a member. */
public final class DeliveryProbe {
    /** A request that fills a packet of any usual size, including a jumbo frame. Every build replies to it. */
    public static final ByteString LARGE = StatusMessages.newRequest()
            .setReach(true)
            .setPadding(ByteString.copyFrom(new byte[9_000]))
            .build()
            .toByteString();

    private DeliveryProbe() {}

    /** Returns the request for a number that grows while the bytes of entries from {@code self} arrive. */
    public static ByteString requestArrivals(NodeId self) {
        return StatusMessages.newRequest().setArrivalsFrom(self.value()).build().toByteString();
    }

    public static ByteString encodeArrivals(long position) {
        return NodeStatusProto.newBuilder().setArrivals(position).build().toByteString();
    }

    /** Returns 0 for the replies of builds up to 0.7.0. */
    public static long decodeArrivals(ByteString reply) {
        try {
            return NodeStatusProto.parseFrom(reply).getArrivals();
        } catch (InvalidProtocolBufferException e) {
            return 0;
        }
    }
}
