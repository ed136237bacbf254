package io.filereplication.workaround;

import io.filereplication.time.Deadline;
import java.time.Duration;
import org.apache.ratis.grpc.server.GrpcLogAppender;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.leader.LogAppender;
import org.apache.ratis.thirdparty.io.grpc.stub.CallStreamObserver;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a leader's heartbeats going while a slow link carries its entries. In Ratis, one thread sends both, and waits
 * without a limit until the stream of entries has room. A large entry on a slow link therefore causes an election, and
 * then another one with each attempt.
 *
 * <p>The fix drops a request for which the stream has no room before a heartbeat is due. Ratis repeats it like any lost
 * request.
 *
 * <p>Ratis also sends an entry again if it is not confirmed within the request timeout of 3 s, and the copies delay the
 * next entries on a slow link. The fix waits for at least three election timeouts, which the operator has fitted to the
 * network. A dropped request keeps the configured timeout, because on an idle link, only that timeout reveals the gap.
 */
public final class BlockedAppenderFix {
    private static final int ELECTION_TIMEOUTS_PER_REQUEST = 3;

    private BlockedAppenderFix() {}

    /** Call this about once a second, because Ratis opens a new stream after each error. Never blocks. */
    public static void apply(RaftServer.Division division) {
        Duration maxWait = Duration.ofMillis(division.properties().minRpcTimeoutMs() / 4);
        PrivateAccess.APPEND_STREAM.use(division, ratis -> {
            for (LogAppender appender : ratis.appenders(division)) {
                if (!(appender instanceof GrpcLogAppender grpcAppender)) {
                    continue;
                }
                Object streams = ratis.call(appender, "appendLogRequestObserver");
                Object entries = streams == null ? null : ratis.call(streams, "appendLog");
                if (entries instanceof DroppingStream) {
                    continue;
                }
                setRequestTimeout(grpcAppender, false);
                if (streams != null
                        && ratis.call(streams, "heartbeat") != null
                        && entries instanceof CallStreamObserver<?> stream) {
                    ratis.set(streams, "appendLog", new DroppingStream<>(stream, maxWait, grpcAppender));
                }
            }
        });
    }

    /** The appender reads the timeout of a request directly after it has passed the request to its stream. */
    private static void setRequestTimeout(GrpcLogAppender appender, boolean isDropping) {
        RaftServer.Division division = appender.getServer();
        TimeDuration configured =
                RaftServerConfigKeys.Rpc.requestTimeout(division.getRaftServer().getProperties());
        TimeDuration extended = division.properties().minRpcTimeout().multiply(ELECTION_TIMEOUTS_PER_REQUEST);
        TimeDuration timeout = isDropping ? configured : TimeDuration.max(configured, extended);
        PrivateAccess.APPEND_STREAM.use(division, ratis -> ratis.set(appender, "requestTimeoutDuration", timeout));
    }

    /** Only the appender's thread uses it, and polls {@link #isReady} before each request. */
    private static final class DroppingStream<T> extends CallStreamObserver<T> {
        private final CallStreamObserver<T> stream;
        private final Duration maxWait;
        private final GrpcLogAppender appender;
        private boolean wasDropping;
        /** Null while the stream has room. */
        private @Nullable Deadline wait;

        DroppingStream(CallStreamObserver<T> stream, Duration maxWait, GrpcLogAppender appender) {
            this.stream = stream;
            this.maxWait = maxWait;
            this.appender = appender;
        }

        @Override
        public boolean isReady() {
            if (stream.isReady()) {
                wait = null;
                return true;
            }
            if (wait == null) {
                wait = new Deadline(System::nanoTime, maxWait);
            }
            return wait.isOver();
        }

        @Override
        public void onNext(T request) {
            boolean isDropping = wait != null;
            if (isDropping != wasDropping) {
                wasDropping = isDropping;
                setRequestTimeout(appender, isDropping);
            }
            if (!isDropping) {
                stream.onNext(request);
            }
        }

        @Override
        public void onError(Throwable failure) {
            stream.onError(failure);
        }

        @Override
        public void onCompleted() {
            stream.onCompleted();
        }

        @Override
        public void setOnReadyHandler(Runnable handler) {
            stream.setOnReadyHandler(handler);
        }

        @Override
        public void disableAutoInboundFlowControl() {
            stream.disableAutoInboundFlowControl();
        }

        @Override
        public void request(int count) {
            stream.request(count);
        }

        @Override
        public void setMessageCompression(boolean isEnabled) {
            stream.setMessageCompression(isEnabled);
        }
    }
}
