package io.filereplication.hosts;

import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcFactory;
import org.apache.ratis.grpc.server.GrpcLogAppender;
import org.apache.ratis.rpc.RpcFactory;
import org.apache.ratis.rpc.RpcType;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LogAppender;

/** A program's own RPC type: gRPC with a subclass of the log appender. Ratis loads this class by its name. */
public final class ExtendedGrpc implements RpcType {
    @Override
    public String name() {
        return "GRPC";
    }

    @Override
    public RpcFactory newFactory(Parameters parameters) {
        return new GrpcFactory(parameters) {
            @Override
            public LogAppender newLogAppender(RaftServer.Division division, LeaderState leader, FollowerInfo follower) {
                return new GrpcLogAppender(division, leader, follower) {
                    // Believes a follower that has lost its log, so that an idle group repairs it too (RATIS-2523).
                    @Override
                    protected long getNextIndexForInconsistency(long firstSent, long wanted) {
                        boolean isHeartbeat = firstSent < 0;
                        return isHeartbeat ? wanted : super.getNextIndexForInconsistency(firstSent, wanted);
                    }
                };
            }
        };
    }
}
