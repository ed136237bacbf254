package io.filereplication.serve;

import io.filereplication.CommandPort;
import io.filereplication.FileEntry;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.ManifestView;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.SnapshotOffer;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.log.NodeLog;
import io.filereplication.store.FileSource;
import io.filereplication.store.SnapshotSource;
import io.filereplication.time.Scheduler;
import io.filereplication.wire.Credentials;
import io.filereplication.wire.MessageKind;
import io.filereplication.wire.ProofFailure;
import io.filereplication.wire.Protocol;
import io.filereplication.wire.ProvenRequest;
import io.filereplication.wire.RefusalCode;
import io.filereplication.wire.RequestedItem;
import io.filereplication.wire.ResponseSealer;
import io.filereplication.wire.ServerSessions;
import io.filereplication.wire.ServerSessions.HelloResult;
import io.filereplication.wire.Unproven;
import io.filereplication.wire.WantedRange;
import io.filereplication.wire.WireException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.ToIntBiFunction;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles the handshakes and requests of peers. Every member has one server for the files of a group, whether it leads
 * or not, and one for the snapshots of a state machine.
 *
 * <p>A request passes these checks in order: session and MAC, counter, membership of the requester, a free transfer
 * permit. Then for each file: path, a complete copy on the disk, offset.
 *
 * <p>An unauthenticated sender gets the uniform rejection. The number of concurrent rejections and hello responses is
 * limited; a sender above the limit gets no response.
 *
 * <p>Thread-safe.
 */
public final class FileServer implements AutoCloseable {
    /** The commands of other members that may wait for this group's writers. One member gets half of them. */
    public static final int MAX_COMMANDS = 1_024;

    private static final Logger LOG = LoggerFactory.getLogger(FileServer.class);

    private final ServerSessions sessions;
    private final NodeId self;
    private final Membership members;
    /** Null if this server sends snapshots. */
    private final @Nullable HoldHandler holdHandler;
    /** Null if this server sends the files of a group. */
    private final @Nullable SnapshotSource snapshots;

    private final FileSender sender;
    private final ServeCapacity capacity;
    private final Scheduler scheduler;
    private final ServeCounters counters = new ServeCounters();
    private final Set<WatchedChannel> channels = ConcurrentHashMap.newKeySet();
    private final Permits waitingCommands = new Permits(MAX_COMMANDS, MAX_COMMANDS / 2);
    private final NodeLog log;
    private final String name;

    private record Writers(CommandPort.Receiver receiver, Scheduler waiters) {}

    /** Null if this server takes no commands. */
    private volatile @Nullable Writers writers;

    private volatile boolean paused;
    private volatile boolean isDrained;
    private volatile boolean closed;

    /**
     * Creates a server for the files of a group, without sessions.
     *
     * @param members the nodes that may request files
     * @param verifySoon queues a registered file for hashing, because its copy is unverified or a peer got bad bytes
     *     from it. Returns false if this node does not need the file. Must not block
     * @param capacity shared by the servers of all groups on this node
     * @param random cryptographically strong and thread-safe ({@link java.security.SecureRandom})
     */
    public FileServer(
            Credentials credentials,
            ManifestView manifest,
            FileSource files,
            Membership members,
            Predicate<FileEntry> verifySoon,
            HoldHandler holdHandler,
            ServeCapacity capacity,
            RandomGenerator random) {
        this(
                credentials,
                members,
                files,
                wanted -> {
                    FileEntry entry = manifest.get(wanted.path());
                    // This manifest may be behind the peer's, and the entry that it lacks will start the hash.
                    return entry == null
                            || !entry.hasContent(wanted.sha256(), wanted.sizeBytes())
                            || verifySoon.test(entry);
                },
                holdHandler,
                null,
                capacity,
                random);
    }

    private FileServer(
            Credentials credentials,
            Membership members,
            FileSource files,
            Predicate<WantedRange> isHashedSoon,
            @Nullable HoldHandler holdHandler,
            @Nullable SnapshotSource snapshots,
            ServeCapacity capacity,
            RandomGenerator random) {
        this.capacity = capacity;
        this.scheduler = capacity.scheduler;
        this.sessions = new ServerSessions(credentials, members, scheduler::nanoTime, random);
        this.self = credentials.self();
        this.members = members;
        this.holdHandler = holdHandler;
        this.snapshots = snapshots;
        this.log = NodeLog.of(credentials.self(), credentials.group(), scheduler);
        this.sender = new FileSender(files, isHashedSoon, capacity, counters, log);
        this.name = log + (snapshots == null ? ": file server" : ": snapshot server");
    }

    /**
     * Creates a server for the snapshots of a group's state machine, without sessions.
     *
     * @param credentials those {@linkplain Credentials#ofSnapshots of the snapshots} of the group
     * @param capacity shared by the servers of all groups on this node
     * @param random cryptographically strong and thread-safe ({@link java.security.SecureRandom})
     */
    public static FileServer ofSnapshots(
            Credentials credentials,
            SnapshotSource snapshots,
            Membership members,
            ServeCapacity capacity,
            RandomGenerator random) {
        // The source itself hashes a file that is not ready.
        return new FileServer(credentials, members, snapshots, wanted -> true, null, snapshots, capacity, random);
    }

    /**
     * Handles {@code request} and returns when the response, which may be a rejection, has been sent on {@code out}.
     *
     * <p>Blocks on the disk, on the peer and on the bandwidth limit. Never call it on an event loop.
     *
     * @param request read-only; must stay unchanged until this method returns
     * @return false if the sender must get no response at all, not even an end of the stream, because too many such
     *     responses are being sent. Also false for a command, whose response another thread sends and
     *     {@linkplain AnswerChannel#end ends}
     * @throws IOException if the response could not be sent completely
     */
    public boolean serve(ByteBuffer request, AnswerChannel out) throws IOException {
        WatchedChannel channel = new WatchedChannel(out, scheduler);
        channels.add(channel);
        try {
            if (closed) {
                throw new IOException(name + " is closed");
            }
            return dispatch(request, channel);
        } finally {
            channels.remove(channel);
        }
    }

    /** While {@code isConfirmed} is false, each denial says that the storage root may be the wrong one. */
    public void confirmRootBy(BooleanSupplier isConfirmed) {
        sender.isRootConfirmed = isConfirmed;
    }

    /** Each command waits for {@code receiver} on a worker of {@code waiters}, which has {@link #MAX_COMMANDS}. */
    public void passCommandsTo(CommandPort.Receiver receiver, Scheduler waiters) {
        writers = new Writers(receiver, waiters);
    }

    private boolean dispatch(ByteBuffer request, WatchedChannel out) throws IOException {
        ProvenRequest proven;
        try {
            MessageKind kind = ServerSessions.kindOf(request);
            if (kind == MessageKind.HELLO) {
                return handleHello(sessions.handleHello(request), out);
            }
            if (kind == null || !kind.isRequest()) {
                return rejectUnproven(ProofFailure.MALFORMED, "The message is neither a hello nor a request", out);
            }
            proven = sessions.open(request);
        } catch (WireException e) {
            return rejectUnproven(e.proofFailure(), String.valueOf(e.getMessage()), out);
        }
        return handleProven(proven, out);
    }

    /**
     * The session exists even if no permit is free for its response. The hello is then used up, and a replay of it
     * opens no further session.
     */
    private boolean handleHello(HelloResult hello, WatchedChannel out) throws IOException {
        counters.hellos.increment();
        Semaphore few = hello.opensSession() ? capacity.helloAnswers : capacity.sessionlessAnswers;
        return sendOneOfFew(hello.response(), few, out);
    }

    private boolean rejectUnproven(ProofFailure failure, String why, WatchedChannel out) throws IOException {
        // A node that waits to be added gets the hellos for the member that had its address.
        boolean mayBeMisdirected =
                failure == ProofFailure.HELLO_TAG && !members.members().contains(self);
        if (failure == ProofFailure.UNKNOWN_SESSION || failure == ProofFailure.WITHDRAWN_SECRET) {
            // Each restart and each rotation ends sessions. If the sender lacks the secret, its next hello fails.
            LOG.debug("{}: the sender must open a new session: {}", log, why);
        } else if (mayBeMisdirected) {
            LOG.debug("{}: a hello may be meant for another node: {}", log, why);
        } else {
            log.failure(LOG, "refused an unauthenticated message: {}", why);
        }
        if (!mayBeMisdirected) {
            counters.unproven(failure);
        }
        return sendOneOfFew(Unproven.message(), capacity.unprovenAnswers, out);
    }

    /** Sends a response to an unauthenticated sender, if a permit is free. */
    private boolean sendOneOfFew(ByteBuffer message, Semaphore few, WatchedChannel out) throws IOException {
        if (!few.tryAcquire()) {
            counters.unanswered.increment();
            return false;
        }
        try {
            sendWatched(message, ServeCapacity.UNPROVEN_LIMIT, out);
            return true;
        } finally {
            few.release();
        }
    }

    private boolean handleProven(ProvenRequest request, WatchedChannel out) throws IOException {
        counters.requests.increment();
        NodeId peer = request.client();
        Set<NodeId> known = members.members();
        if (!known.contains(peer)) {
            // Without a known configuration, members cannot be distinguished from non-members.
            RefusalCode code = known.isEmpty() ? RefusalCode.BUSY : RefusalCode.NOT_MEMBER;
            counters.rejectedNonMember(code);
            return sendRejection(request, code, capacity.strangersRefusals, out);
        }
        counters.requestOf(peer);
        if (!request.hasSessionsVersion()) {
            return rejectAll(request, RefusalCode.VERSION, out);
        }
        try {
            MessageKind kind = request.kind();
            if (kind == MessageKind.HOLD && holdHandler != null) {
                return hold(request, holdHandler, out);
            }
            Writers present = writers;
            if (request.isCommand() && present != null) {
                return accept(request, present, out);
            }
            if (paused) {
                return rejectAll(request, RefusalCode.BUSY, out);
            }
            if (kind == MessageKind.REQUEST) {
                return send(request, request.items(), out);
            }
            if (kind == MessageKind.SNAPSHOTS && snapshots != null) {
                return offer(request, snapshots.offered(peer, request.lease()), out);
            }
            log.failure(LOG, "a request of {} was refused: this server does not answer the kind {}", peer, kind);
        } catch (WireException e) {
            log.failure(LOG, "a request of {} was refused: {}", peer, e.getMessage());
        }
        return rejectAll(request, RefusalCode.MALFORMED, out);
    }

    private boolean send(ProvenRequest request, List<RequestedItem> items, WatchedChannel out) throws IOException {
        try (Permits.Permit permit = capacity.enterTransfer(request.client(), isSmall(items))) {
            if (permit != null) {
                transfer(request, items, out);
                return true;
            }
        }
        return rejectAll(request, RefusalCode.BUSY, out);
    }

    /** The commit of a command needs the serving threads, so the command waits on another one. */
    private boolean accept(ProvenRequest request, Writers present, WatchedChannel out)
            throws IOException, WireException {
        CommandPort.Command command = request.command();
        Permits.Permit permit = waitingCommands.enter(request.client());
        if (permit == null) {
            return rejectAll(request, RefusalCode.BUSY, out);
        }
        ResponseSealer response = request.response();
        present.waiters().execute(() -> {
            try (permit) {
                reply(command, present.receiver(), response, out);
            } catch (IOException | InterruptedException e) {
                LOG.debug("{}: the reply to a command was not sent", log, e);
            } finally {
                out.end();
            }
        });
        return false;
    }

    private void reply(
            CommandPort.Command command, CommandPort.Receiver receiver, ResponseSealer response, WatchedChannel out)
            throws IOException, InterruptedException {
        CommandPort.Reply reply = receiver.receive(command, () -> {
            ByteBuffer wait = ByteBuffer.allocate(Protocol.MAX_RESPONSE_MESSAGE_BYTES);
            response.waiting(wait);
            sendWatched(wait.flip(), ServeConfig.STALL_TIMEOUT, out);
        });
        sendWatched(response.reply(reply), ServeConfig.STALL_TIMEOUT, out);
    }

    private boolean hold(ProvenRequest request, HoldHandler holds, WatchedChannel out)
            throws IOException, WireException {
        NodeId peer = request.client();
        List<FileToHold> files = request.filesToHold();
        try (Permits.Permit permit = paused ? null : capacity.holds.enter(peer)) {
            if (permit != null) {
                List<HoldAnswer> responses = holdFiles(holds, peer, files);
                sendWatched(request.response().held(responses), ServeConfig.STALL_TIMEOUT, out);
                return true;
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("Interrupted while files were fetched for " + peer);
        } finally {
            // Dropped bytes count too. They are charged last, so that a hold does not wait for its own bytes.
            files.stream()
                    .filter(file -> file.inline() != null)
                    .forEach(file -> capacity.incoming.charge(peer, (int) file.sizeBytes()));
        }
        return rejectAll(request, RefusalCode.BUSY, out);
    }

    private List<HoldAnswer> holdFiles(HoldHandler holds, NodeId peer, List<FileToHold> files)
            throws InterruptedException {
        boolean isOneLargeFile = files.size() == 1
                && !files.get(0).isUpload()
                && files.get(0).sizeBytes() > Protocol.SMALL_RESPONSE_BYTES;
        try (Permits.Permit waiting = isOneLargeFile ? capacity.waitingHolds.enter(peer) : null) {
            return holds.hold(peer, files, waiting != null);
        }
    }

    private boolean offer(ProvenRequest request, List<SnapshotOffer> offers, WatchedChannel out) throws IOException {
        List<SnapshotOffer> newest = offers.subList(0, Math.min(offers.size(), Protocol.MAX_OFFERS));
        return sendShort(request, request.response().offered(newest), capacity.refusals, out);
    }

    private static boolean isSmall(List<RequestedItem> items) {
        long bytes = 0;
        for (RequestedItem item : items) {
            bytes += item instanceof WantedRange wanted ? wanted.length() : 0;
        }
        return bytes <= Protocol.SMALL_RESPONSE_BYTES;
    }

    private void transfer(ProvenRequest request, List<RequestedItem> items, WatchedChannel out) throws IOException {
        NodeId peer = request.client();
        ByteBuffer buffer = capacity.buffers.take();
        counters.began(peer);
        boolean sent = false;
        try (ResponseWriter writer = new ResponseWriter(out, request.response(), buffer, capacity, counters)) {
            sender.send(peer, items, writer);
            sent = true;
        } finally {
            if (sent) {
                capacity.buffers.giveBack(buffer);
            } else {
                capacity.buffers.giveBackLater(buffer, out);
            }
            counters.ended(peer);
        }
    }

    private boolean rejectAll(ProvenRequest request, RefusalCode code, WatchedChannel out) throws IOException {
        counters.rejected(request.client(), code);
        return sendRejection(request, code, capacity.refusals, out);
    }

    private boolean sendRejection(ProvenRequest request, RefusalCode code, Permits permits, WatchedChannel out)
            throws IOException {
        ByteBuffer message = ByteBuffer.allocate(Protocol.MAX_RESPONSE_MESSAGE_BYTES);
        request.response().rejectAll(message, code);
        return sendShort(request, message.flip(), permits, out);
    }

    /**
     * Sends a short response if a permit is free. Without this limit, one peer that reads no responses could block
     * every thread.
     */
    private boolean sendShort(ProvenRequest request, ByteBuffer message, Permits permits, WatchedChannel out)
            throws IOException {
        try (Permits.Permit permit = permits.enter(request.client())) {
            if (permit == null) {
                counters.unanswered.increment();
                return false;
            }
            sendWatched(message, ServeConfig.STALL_TIMEOUT, out);
            return true;
        }
    }

    /** Sends a response that consists of one message. */
    private void sendWatched(ByteBuffer message, Duration timeout, WatchedChannel out) throws IOException {
        out.sendWatched(message, timeout, counters.stalledReaders::increment);
    }

    /**
     * Returns {@code peers} with the ability to send this server's small files inside hold requests. These files count
     * as served, and are not sent while the server is paused.
     *
     * @param requestCapacity the number of inline bytes that a member accepts in a request for the given files
     */
    public WriteQuorum.Peers withInlineFiles(
            WriteQuorum.Peers peers, ToIntBiFunction<NodeId, List<FileToHold>> requestCapacity) {
        return new InlineFiles(
                peers,
                (member, files) -> paused ? 0 : requestCapacity.applyAsInt(member, files),
                sender,
                capacity,
                counters);
    }

    /** Counters and current state of this server. */
    public ServeStats stats() {
        return counters.snapshot(paused, capacity.unserved(), sessions.provenByNode(), sessions.unproven());
    }

    /** Rejects all new requests as {@code busy}. Running transfers continue. Idempotent. */
    public void pause() {
        if (!paused) {
            paused = true;
            log.info(LOG, "serving is paused until resumeServing() or a restart: peers get the answer 'busy'");
        }
    }

    /** Like {@link #pause}, before a planned stop. */
    public void drain() {
        pause();
        isDrained = true;
    }

    /** Returns true from {@link #drain} until {@link #resume}. */
    public boolean isDrained() {
        return isDrained;
    }

    /** Ends {@link #pause}. Idempotent. */
    public void resume() {
        isDrained = false;
        if (paused) {
            paused = false;
            log.info(LOG, "serving has resumed");
        }
    }

    /** Aborts the running responses and rejects further requests. Does not wait. Idempotent. */
    @Override
    public void close() {
        closed = true;
        channels.forEach(WatchedChannel::giveUp);
    }

    @Override
    public String toString() {
        return name;
    }

    /** Handles hold requests: stores files that a member is about to register. */
    @FunctionalInterface
    public interface HoldHandler {
        /**
         * Promises to hold these files. Fetches missing small files from {@code requester} first, and larger ones in
         * the background. Blocks on the network and the disk.
         *
         * @param awaitsLargeFiles true if the response should wait a moment for the larger files too
         * @return a result for each file, in order
         */
        List<HoldAnswer> hold(NodeId requester, List<FileToHold> files, boolean awaitsLargeFiles)
                throws InterruptedException;
    }
}
