package io.filereplication.stream;

import io.filereplication.GroupId;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.MemoryShortages;
import io.filereplication.serve.AnswerChannel;
import io.filereplication.serve.FileServer;
import io.filereplication.serve.ServeCapacity;
import io.filereplication.wire.ServerSessions;
import io.filereplication.workaround.PendingWrites;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.server.api.DataStreamApi;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslHandler;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The server side of the data stream. Dispatches each request to the {@link FileServer} of its group.
 *
 * <p>A Ratis server reads its single resolver while it is built. This resolver is therefore installed before the server
 * is built, and groups are added and removed later. This resolver passes other requests to the resolver that was
 * installed before: those for other groups, and those without our magic number.
 *
 * <p>A message with our magic number never reaches Ratis's own handling, which would reveal the members to any sender.
 * If no group handles such a message, the stream is closed without data.
 *
 * <p>{@link #resolve} runs on Ratis's event loop and only reads a map. Responses are sent on separate threads, because
 * the size of Ratis's request pool is a property of the server, which may belong to the application. If a peer stops
 * reading, a thread blocks for at most {@link FileServer}'s stall timeout.
 */
public final class DataStreamServing implements DataStreamApi.Resolver {
    private static final Logger LOG = LoggerFactory.getLogger(DataStreamServing.class);

    private final Map<GroupId, FileServer> servers = new ConcurrentHashMap<>();
    private final DataStreamApi.@Nullable Resolver next;
    private final ServeCapacity capacity;
    private final Executor responders;

    /**
     * Creates a resolver without groups.
     *
     * @param next gets all other requests; null leaves them to the group's own state machine, as Ratis does
     * @param capacity the shared capacity of the servers that will be added
     * @param responders sends the responses, which blocks. If it rejects a task, the response is sent on Ratis's
     *     request thread
     */
    public DataStreamServing(DataStreamApi.@Nullable Resolver next, ServeCapacity capacity, Executor responders) {
        this.next = next;
        this.capacity = capacity;
        this.responders = responders;
    }

    /** Dispatches the requests for {@code group} to {@code server} from now on. */
    public void add(GroupId group, FileServer server) {
        servers.put(group, server);
    }

    /** Stops serving {@code group}. */
    public void remove(GroupId group) {
        servers.remove(group);
    }

    @Override
    @SuppressWarnings("NullAway") // Ratis uses null for "not found".
    public DataStreamApi resolve(RaftClientRequest request) throws IOException {
        Message message = request.getMessage();
        boolean ours =
                message != null && ServerSessions.isOurs(message.getContent().asReadOnlyByteBuffer());
        FileServer server = servers.get(RaftIds.groupId(request.getRaftGroupId()));
        if (ours && server != null) {
            return (content, stream) -> respond(() -> transfer(server, content, stream));
        }
        DataStreamApi others = next == null ? null : next.resolve(request);
        return ours && others == null ? (content, stream) -> respond(() -> endAtOnce(stream)) : others;
    }

    /** Ratis does nothing after {@code transferTo} has returned, so the stream may be written and closed later. */
    private long respond(Runnable response) {
        try {
            responders.execute(response);
        } catch (RejectedExecutionException | OutOfMemoryError e) {
            // The plugin is closed, or the process cannot create another thread.
            response.run();
        }
        return 0;
    }

    /**
     * Handles a message of our protocol for a group that is not served here, or not yet: ends the stream without data.
     */
    private void endAtOnce(WritableByteChannel stream) {
        try {
            capacity.endUnserved(nothing -> stream.close());
        } catch (IOException | RuntimeException e) {
            LOG.debug("A stream did not close cleanly", e);
        }
    }

    /**
     * Handles a request. The channel is closed in any case. Only our own authenticated trailer proves that a response
     * is complete, not Ratis's terminal reply. Exceptions must not reach Ratis, because it would send them to the
     * requester with their stack traces.
     */
    private static void transfer(FileServer server, Message content, WritableByteChannel stream) {
        boolean sendsEnd = true;
        try {
            sendsEnd = server.serve(content.getContent().asReadOnlyByteBuffer(), channel(stream));
        } catch (IOException e) {
            MemoryShortages.report(e);
            LOG.debug("A response could not be written", e);
        } catch (RuntimeException | Error e) {
            if (!MemoryShortages.report(e)) {
                LOG.error("{} failed", server, e);
            }
        }
        if (sendsEnd) {
            end(stream);
        }
    }

    /** By default, each TLS record of 16 KiB gets a buffer, a promise and a pass through the pipeline. */
    private static void encryptAtOnce(@Nullable SslHandler tls) {
        if (tls != null) {
            tls.setWrapDataSize(0);
        }
    }

    /** {@code ReadStream.write} sends the whole buffer as one message, and does not change its position. */
    static AnswerChannel channel(WritableByteChannel stream) {
        return new AnswerChannel() {
            private volatile boolean isRelayed;

            @Override
            public void nextIsRelayed() {
                isRelayed = true;
            }

            @Override
            public void send(ByteBuffer message) throws IOException {
                int length = message.remaining();
                if (length >= RelayPacer.MIN_MESSAGE_BYTES) {
                    PendingWrites.withConnection(stream, socket -> {
                        PacedSocket.beforeSend(socket, length, isRelayed);
                        encryptAtOnce(socket.pipeline().get(SslHandler.class));
                    });
                }
                isRelayed = false;
                int written = stream.write(message);
                if (written != length) {
                    throw new IOException("The data stream took " + written + " of " + length + " bytes");
                }
            }

            @Override
            public void end() {
                DataStreamServing.end(stream);
            }

            @Override
            public long writeMark() {
                return PendingWrites.mark(stream);
            }

            @Override
            public void afterSends(Runnable action) {
                PendingWrites.afterAll(stream, action);
            }
        };
    }

    /**
     * Ends the stream without waiting until the end was sent. Ratis's wait has no timeout, so a client that reads no
     * responses could block a thread with each request. Ratis does not wait on an interrupted thread, so this method
     * sets the interrupt flag, and clears it afterwards because the thread is reused.
     */
    private static void end(WritableByteChannel stream) {
        Thread.currentThread().interrupt();
        try {
            stream.close();
        } catch (InterruptedIOException e) {
            LOG.trace("The end of the stream is sent without waiting", e);
        } catch (IOException | RuntimeException e) {
            LOG.debug("A stream did not close cleanly", e);
        } finally {
            Thread.interrupted();
        }
    }
}
