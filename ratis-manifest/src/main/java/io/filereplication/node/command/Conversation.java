package io.filereplication.node.command;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.log.Closer;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.DeletedFileProto;
import io.filereplication.node.control.proto.ControlProtocol.DeletedFilesProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.EntriesProto;
import io.filereplication.node.control.proto.ControlProtocol.FindingProto;
import io.filereplication.node.control.proto.ControlProtocol.ProgressProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.UploadProto;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.time.Instant;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The node's end of one control connection. Closes the connection if the greeting or an upload stalls. Nothing else has
 * a timeout, because a command waits as long as the reader of its output does. Not thread-safe.
 */
final class Conversation {
    private static final Logger LOG = LoggerFactory.getLogger(Conversation.class);
    private static final Duration GREETING_TIMEOUT = Duration.ofSeconds(30);
    /** An upload may wait for a slow source, but its change occupies the node's disk meanwhile. */
    private static final Duration UPLOAD_TIMEOUT = Duration.ofMinutes(5);

    /** A request that waits or works reports its progress this often, and so notices a command that has gone. */
    static final Duration PROGRESS_INTERVAL = Duration.ofMillis(100);

    private static final long NEVER = Long.MAX_VALUE;

    static final int ENTRIES_AT_ONCE = 250;

    /** The last reply to a request that has succeeded, and has no totals. */
    static final DoneProto DONE = done(ExitCode.OK, Map.of());

    private final SocketChannel connection;
    private final MessageChannel channel;
    private final Scheduler scheduler;
    private long nextProgressNanos;
    /**
     * The timeout of the read that is under way. Only {@link #watch} reads it, because a timer for each message would
     * slow a tree.
     */
    private volatile long deadlineNanos = NEVER;

    private volatile Scheduler.Cancellable timer = () -> {};

    Conversation(SocketChannel connection, Scheduler scheduler) {
        this.connection = connection;
        this.channel = new MessageChannel(connection);
        this.scheduler = scheduler;
        this.nextProgressNanos = scheduler.nanoTime();
    }

    /** Executes the requests of a conversation. */
    @FunctionalInterface
    interface Handler {
        /**
         * Sends all replies through {@code conversation}, except the last one, which is returned. A lost connection is
         * a failure like any other, whose report then fails too.
         */
        DoneProto execute(RequestProto request, Conversation conversation) throws CommandFailure, InterruptedException;
    }

    /**
     * Handles one request after another, until a request fails or the command closes the connection. {@code node}
     * begins log lines.
     */
    void serve(String node, Handler handler) throws IOException {
        deadlineNanos = scheduler.nanoTime() + GREETING_TIMEOUT.toNanos();
        watch();
        try {
            channel.greet();
            deadlineNanos = NEVER;
            handleRequests(node, handler);
        } finally {
            timer.cancel();
        }
    }

    private void handleRequests(String node, Handler handler) throws IOException {
        while (true) {
            ByteString message = channel.receive();
            if (message == null) {
                return;
            }
            try {
                DoneProto done = handler.execute(RequestProto.parseFrom(message), this);
                reply(ReplyProto.newBuilder().setDone(done).build());
            } catch (InvalidProtocolBufferException e) {
                reply(ControlSocket.failure(
                        ExitCode.FAILED, "The request is invalid: use the command line of the node's release", ""));
                return;
            } catch (CommandFailure e) {
                reply(ControlSocket.failure(e.code(), String.valueOf(e.getMessage()), FailureTranslator.trace(e)));
                return;
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return;
            } catch (RuntimeException e) {
                LOG.warn("{}: a command failed", node, e);
                reply(ControlSocket.failure(
                        ExitCode.FAILED, "The node failed: " + Reasons.of(e), FailureTranslator.trace(e)));
                return;
            }
        }
    }

    /** Returns the command's next upload. The command must not close the connection before the last one. */
    UploadProto nextUpload() throws IOException {
        deadlineNanos = scheduler.nanoTime() + UPLOAD_TIMEOUT.toNanos();
        try {
            return receiveUpload();
        } finally {
            deadlineNanos = NEVER;
        }
    }

    /** Returns the command's reply to a page of {@code get_tree}. */
    ByteString nextSelection() throws IOException {
        return receiveUpload().getData();
    }

    private UploadProto receiveUpload() throws IOException {
        ByteString message = channel.receive();
        if (message == null) {
            throw new EOFException("The command closed the connection before it had sent the whole file");
        }
        return MessageChannel.parse(UploadProto.parser(), message);
    }

    void reply(ReplyProto reply) throws IOException {
        send(reply, false);
    }

    /** Like {@link #reply}, but the message may stay in a buffer until the next call of that method. */
    void queue(ReplyProto reply) throws IOException {
        send(reply, true);
    }

    /**
     * Replies to an offer. The reply for a copied file may wait for the next one, if its offer has arrived. So the
     * reply for the last file never waits: the command must know from then on that the change may have been made.
     */
    void copied(boolean isCopied) throws IOException {
        send(ReplyProto.newBuilder().setCopied(isCopied).build(), isCopied && channel.hasInput());
    }

    /** Sends {@code entries}, a few hundred per message. */
    void entries(List<FileEntry> entries) throws IOException {
        for (int from = 0; from < entries.size(); from += ENTRIES_AT_ONCE) {
            EntriesProto.Builder reply = EntriesProto.newBuilder();
            entries.subList(from, Math.min(entries.size(), from + ENTRIES_AT_ONCE))
                    .forEach(entry -> reply.addEntries(ManifestCodec.message(entry)));
            reply(ReplyProto.newBuilder().setEntries(reply).build());
        }
    }

    /**
     * Sends {@code files} with the registered entries of their paths, a few hundred entries per message. Returns the
     * result of {@link #endListing}.
     */
    ExitCode deleted(Stream<DeletedFile> files, Function<FilePath, @Nullable FileEntry> registered) throws IOException {
        for (Iterator<DeletedFile> each = files.iterator(); each.hasNext(); ) {
            DeletedFilesProto.Builder reply = DeletedFilesProto.newBuilder();
            while (each.hasNext() && reply.getFilesCount() < ENTRIES_AT_ONCE) {
                DeletedFile file = each.next();
                reply.addFiles(message(
                        file.entry(), file.at(), registered.apply(file.entry().path())));
            }
            reply(ReplyProto.newBuilder().setDeleted(reply).build());
        }
        return endListing(files);
    }

    static DeletedFileProto.Builder message(FileEntry entry, Instant removedAt, @Nullable FileEntry present) {
        DeletedFileProto.Builder message = DeletedFileProto.newBuilder()
                .setEntry(ManifestCodec.message(entry))
                .setAtMillis(removedAt.toEpochMilli());
        return present == null ? message : message.setPresent(ManifestCodec.message(present));
    }

    /** Closes a listing of the trash. If it has passed a damaged list, sends a notice and returns {@code NOT_FOUND}. */
    ExitCode endListing(Stream<DeletedFile> files) throws IOException {
        try {
            files.close();
            return ExitCode.OK;
        } catch (UncheckedIOException e) {
            notice("The result may be incomplete, or have an older version of a file. " + e.getMessage());
            return ExitCode.NOT_FOUND;
        }
    }

    /** Returns false if the command has just got a {@link #progress}. */
    boolean isProgressDue() {
        return scheduler.nanoTime() - nextProgressNanos >= 0;
    }

    void progress(String task, long done, long total, boolean bytes) throws IOException {
        nextProgressNanos = scheduler.nanoTime() + PROGRESS_INTERVAL.toNanos();
        reply(ReplyProto.newBuilder()
                .setProgress(ProgressProto.newBuilder()
                        .setTask(task)
                        .setDone(done)
                        .setTotal(total)
                        .setBytes(bytes))
                .build());
    }

    void finding(FilePath path, String outcome) throws IOException {
        finding(ByteString.copyFrom(path.toUtf8()), outcome);
    }

    /** For a name that may be no valid path. */
    void finding(ByteString path, String outcome) throws IOException {
        reply(ReplyProto.newBuilder()
                .setFinding(FindingProto.newBuilder().setPath(path).setOutcome(outcome))
                .build());
    }

    /** Shows a sentence to the user. */
    void notice(String sentence) throws IOException {
        reply(ReplyProto.newBuilder().setNotice(sentence).build());
    }

    Deadline deadline(Duration fromNow) {
        return new Deadline(scheduler, fromNow);
    }

    /** Sleeps until the next progress is due. */
    void pause() throws InterruptedException {
        scheduler.sleep(PROGRESS_INTERVAL);
    }

    static DoneProto done(ExitCode code, Map<String, Long> totals) {
        return DoneProto.newBuilder()
                .setCode(code.number())
                .putAllTotals(totals)
                .build();
    }

    private void send(ReplyProto reply, boolean mayWait) throws IOException {
        channel.queue(reply);
        if (!mayWait) {
            channel.flush();
        }
    }

    /** Runs at least once in the shortest timeout, so it is in time for each later deadline. */
    private void watch() {
        long deadline = deadlineNanos;
        long left = deadline == NEVER ? NEVER : deadline - scheduler.nanoTime();
        if (left <= 0) {
            Closer.closeQuietly(connection);
        } else if (connection.isOpen()) {
            timer = scheduler.schedule(Duration.ofNanos(Math.min(left, GREETING_TIMEOUT.toNanos())), this::watch);
        }
    }
}
