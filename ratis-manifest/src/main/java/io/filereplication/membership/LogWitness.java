package io.filereplication.membership;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Problem.Code;
import io.filereplication.disk.DurableFiles;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.log.ProblemException;
import io.filereplication.log.Reasons;
import io.filereplication.membership.Standing.Kind;
import io.filereplication.status.MemberLog.Commit;
import io.filereplication.store.LocalFiles.Journaled;
import io.filereplication.workaround.MetadataFix;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.ObjLongConsumer;
import java.util.stream.Stream;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.RaftStorageMetadata;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records the {@link LogPosition} below the storage root, so that a node notices at its start if its Raft directory has
 * been rolled back. Ratis cannot notice that: a log without its last segments looks like the log of a slow follower.
 *
 * <p>The position is recorded asynchronously, so Raft never waits for the disk of the files. It is never ahead of the
 * durable state of the Raft directory, so a power loss does not look like a rollback. It is written right after each
 * change, which survives a kill, and fsynced once a second. As a result, a rollback goes unnoticed if it loses only the
 * last milliseconds before a kill. {@link Participation#withdraw} covers a clean stop. The journal cannot replace the
 * record, because it knows neither the term nor the entries whose files are not published.
 *
 * <p>A node whose log is behind the recorded position keeps its id, because a new id would need an operator wherever
 * ids are fixed. The commit indexes that Ratis reports cannot prove a loss, because a follower may report more than it
 * has on its disk.
 *
 * <p>Thread-safe. The lock of this object is held while the file is written.
 */
public final class LogWitness implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LogWitness.class);
    private static final String FILE_NAME = "log-position";
    /** Far more terms than elections can use between two records; see {@link #restoreEmptiedTerm}. */
    private static final int UNRECORDED_TERMS = 1_000;

    private final NodeId self;
    private final Path file;
    private final NodeLog log;
    private final ObjLongConsumer<@Nullable UUID> onOnlyVoter;
    /** The position that the previous process recorded, or null if there is none for this node id. */
    private final @Nullable LogPosition former;
    /**
     * The history and the last log index in the store's journal. Used to detect a rollback only if no position is
     * recorded, as after an upgrade from an older build.
     */
    private final @Nullable Journaled journal;

    private final AtomicBoolean needsSync = new AtomicBoolean();
    private volatile @Nullable LogPosition recorded;
    private volatile boolean hadOlderTerm;
    private @Nullable RandomAccessFile out;
    private boolean isClosed;
    private boolean hasLoss;

    /** Reads the recorded log position. The caller holds the lock of the storage root. */
    public LogWitness(NodeId self, Path storageRoot, @Nullable Journaled journal, NodeLog log) {
        this(self, storageRoot, journal, (history, index) -> {}, log);
    }

    /** {@code onOnlyVoter} gets the history and the last index with which an only voter starts. It must not block. */
    public LogWitness(
            NodeId self,
            Path storageRoot,
            @Nullable Journaled journal,
            ObjLongConsumer<@Nullable UUID> onOnlyVoter,
            NodeLog log) {
        this.self = self;
        this.onOnlyVoter = onOnlyVoter;
        this.file = fileIn(storageRoot);
        this.log = log;
        LogPosition found = read(storageRoot, log);
        this.former = found != null && found.node().equals(self) ? found : null;
        this.journal = found == null ? journal : null;
        this.recorded = former;
    }

    /** Returns true if a node has used this storage root with a log. */
    public static boolean hasPosition(Path storageRoot) {
        return Files.exists(fileIn(storageRoot));
    }

    private static Path fileIn(Path storageRoot) {
        return storageRoot.resolve(FilePath.RESERVED_SEGMENT).resolve(FILE_NAME);
    }

    /** Returns the position that any node has recorded in this storage root; null if it is missing or damaged. */
    static @Nullable LogPosition read(Path storageRoot, NodeLog log) {
        Path file = fileIn(storageRoot);
        try (InputStream in = Files.newInputStream(file)) {
            LogPosition found = LogPosition.parse(in.readNBytes(LogPosition.MAX_BYTES));
            if (found == null) {
                log.warn(LOG, "ignores {}, which is damaged", file);
            }
            return found;
        } catch (NoSuchFileException e) {
            return null;
        } catch (IOException e) {
            log.warn(LOG, "ignores {}, which cannot be read: {}", file, Reasons.of(e));
            return null;
        }
    }

    /**
     * Restores the term and the vote in {@code raft-meta} if that file is missing or older than the recorded position.
     * Otherwise the node could vote twice in a term, or follow a deposed leader. Call this before Ratis opens the
     * directory.
     *
     * @param current the directory {@code current} of the group
     */
    public void restoreTerm(Path current) throws IOException {
        String[] names = current.toFile().list();
        Path metadata = current.resolve(MetadataFix.FILE_NAME);
        if (names == null || names.length == 0 || (former == null && Files.exists(metadata))) {
            return;
        }
        if (former == null) {
            if (Stream.of(names).noneMatch(name -> name.startsWith("log_"))) {
                return;
            }
            String sentence =
                    "raft-meta is missing, so this node has forgotten its votes. Move the Raft directory away, "
                            + Standing.newId(self);
            throw new ProblemException(Code.LOG_LOST.problem(sentence).with("node", self), null);
        }
        Properties stored = new Properties();
        long term = -1;
        try (InputStream in = Files.newInputStream(metadata)) {
            stored.load(in);
            term = Long.parseLong(stored.getProperty("term", "-1"));
        } catch (NoSuchFileException | IllegalArgumentException e) {
            LOG.debug("{} is missing or damaged", metadata, e);
        }
        boolean lacksVote =
                former.hasVoted() && stored.getProperty("votedFor", "").isEmpty();
        if (term > former.term() || (term == former.term() && !lacksVote)) {
            return;
        }
        log.warn(LOG, "{} is missing or older than it was: restores the term {}", metadata, former.term());
        hadOlderTerm = true;
        // Recording a vote for itself prevents the node from voting for another candidate in this term.
        MetadataFix.write(metadata, RaftStorageMetadata.valueOf(former.term(), RaftIds.peerId(self)));
    }

    /**
     * Gives a term to a {@code raft-meta} that a failed write has emptied. Call this before {@link #restoreTerm}.
     * Without a record, the file of a log stays empty, and Ratis fails to start.
     *
     * <p>An empty file is no rollback, because the log is intact, and {@link #examine} still checks that. Raft lets a
     * node raise its term at any time, and needs the stored vote only for the present term. So the node may vote in any
     * term above those in which it may have voted. The record lacks at most the elections of the last two seconds,
     * unless its own disk has failed, and the new term skips {@link #UNRECORDED_TERMS}. That margin fails only if the
     * node has also learned another member's skipped term in those seconds.
     *
     * @param hasLog false if the directory has neither an entry nor a snapshot
     */
    public void restoreEmptiedTerm(Path current, boolean hasLog) throws IOException {
        Path metadata = current.resolve(MetadataFix.FILE_NAME);
        if (!hasLog) {
            // The directory then counts as a new one, or as a lost one. No leader could add a node with a higher term.
            MetadataFix.write(metadata, RaftStorageMetadata.getDefault());
        } else if (former != null) {
            long term = Math.max(former.term(), former.lastEntry().getTerm()) + UNRECORDED_TERMS + 1;
            MetadataFix.write(metadata, RaftStorageMetadata.valueOf(term, null));
            log.warn(LOG, "{} was empty after a failed write: continues in term {}", metadata, term);
        }
    }

    /** The history of the log that this node had before this start, or null. */
    @Nullable
    UUID formerHistory() {
        return former == null ? null : former.history();
    }

    /** Returns the last log index that the previous process recorded, or -1. */
    long formerIndex() {
        return former == null ? -1 : former.lastEntry().getIndex();
    }

    /**
     * Compares the Raft directory with the recorded position to detect a rollback. Call this at the start, before the
     * log changes.
     */
    Standing examine(LocalLog local) {
        TermIndex last = local.lastEntry();
        UUID history = local.expectedHistory();
        if (local.isOnlyVoter()) {
            // No leader will send the lost entries again, so the store must protect their files.
            onOnlyVoter.accept(history, local.lastIndexBeforeOwnTerm());
        }
        if (former == null || !former.mayBeOf(history)) {
            boolean isBehindJournal =
                    journal != null && journal.history().equals(history) && last.getIndex() < journal.index();
            return journal != null && isBehindJournal && !local.isOnlyVoter()
                    ? recovering(describeShortLog(last, journal.index()))
                    : Standing.VOTING;
        }
        if (last.getIndex() < former.lostIndex() && !local.isEmpty()) {
            return lost("The Raft directory is older than it was: " + describeShortLog(last, former.lostIndex()));
        }
        if (former.hasOtherVoters()
                && local.configurationIndex() < former.configurationIndex()
                && former.configurationIndex() <= last.getIndex()) {
            // The node cannot recover: its log is already past the configuration entry, so no leader will send that
            // entry again.
            return lost("The list of members in the Raft directory (raft-meta.conf) is missing or older than it was");
        }
        if (local.isOnlyVoter()) {
            // A sole voter may continue after a rollback, because no other node relies on its log. The exception is a
            // rollback to a time before other voters were added.
            return former.hasOtherVoters() && !local.contains(former.lastEntry())
                    ? lost("This node is the only voter in its Raft directory, but its group had more")
                    : Standing.VOTING;
        }
        if (last.compareTo(former.lastEntry()) < 0) {
            return recovering(describeShortLog(last, former.lastEntry().getIndex()));
        }
        return hadOlderTerm ? recovering("raft-meta had lost the term " + former.term()) : Standing.VOTING;
    }

    private static String describeShortLog(TermIndex last, long formerIndex) {
        return "its log " + (last.getIndex() < 0 ? "is empty" : "ends at entry " + last.getIndex())
                + ", and had reached entry " + formerIndex;
    }

    private static Standing recovering(String evidence) {
        return new Standing(
                Kind.RECOVERING,
                Code.LOG_ROLLED_BACK.problem(
                        "The Raft directory is older than it was: " + evidence
                                + ". This node does not vote until a leader has brought it up"
                                + " to date: start the other members. If no quorum of undamaged members is left, recover a member"));
    }

    private Standing lost(String evidence) {
        return Standing.lost(
                Code.LOG_DAMAGED,
                self,
                evidence + ". A node that lost a part of its log must not vote again: " + Standing.newId(self)
                        + ". If no other member is left, recover this node, or delete " + file
                        + " to continue with this directory");
    }

    /**
     * Records that the log had reached {@code index} according to another member, so that a restart without that member
     * finds the loss again. Blocks.
     */
    void recordLoss(LocalLog local, long index) {
        synchronized (this) {
            hasLoss = true;
            try {
                LogPosition known = recorded != null ? recorded : isClosed ? null : durablePosition(local, null);
                if (known != null && !isClosed && known.lostIndex() < index) {
                    recorded = known.withLostIndex(index);
                    write(known.withLostIndex(index).toBytes());
                    needsSync.set(true);
                }
            } catch (IOException e) {
                log.failure(
                        LOG, "cannot write {}, so a restart forgets the loss of log entries: {}", file, Reasons.of(e));
            }
        }
        sync();
    }

    /** The committed entries that this node has seen in the log of {@code history}; see {@link Commits}. */
    List<Commit> commits(@Nullable UUID history) {
        LogPosition position = recorded;
        return position != null && history != null && history.equals(position.history())
                ? position.commits()
                : List.of();
    }

    /** Writes the current log position to the file if it has changed. Blocks. */
    synchronized void record(LocalLog local) {
        LogPosition before = recorded;
        // Discard the recorded commit summary if the group was bootstrapped again, or if a sole voter has restarted,
        // because its log may have been rolled back.
        boolean continues = before != null
                && before.history() != null
                && before.history().equals(local.history())
                && !(before.equals(former) && local.isOnlyVoter());
        try {
            LogPosition position = isClosed || hasLoss ? null : durablePosition(local, continues ? before : null);
            if (position != null && !position.equals(before)) {
                write(position.toBytes());
                recorded = position;
                needsSync.set(true);
            }
        } catch (IOException e) {
            log.failure(LOG, "cannot write {}, so a loss of log entries may go unnoticed: {}", file, Reasons.of(e));
        }
    }

    /** The entries and the term of a position are durable already, but a new configuration is not. */
    private @Nullable LogPosition durablePosition(LocalLog local, @Nullable LogPosition continued) throws IOException {
        LogPosition before = recorded;
        LogPosition position = local.position(continued);
        if (position != null && (before == null || before.configurationIndex() != position.configurationIndex())) {
            local.syncConfiguration();
        }
        return position;
    }

    /**
     * Overwrites the file in place, which needs no free space. Avoids {@code FileChannel}, because an interrupt would
     * close the channel.
     */
    private void write(byte[] bytes) throws IOException {
        RandomAccessFile open = out;
        if (open == null) {
            boolean isNew = !Files.exists(file);
            open = new RandomAccessFile(file.toFile(), "rw");
            out = open;
            if (isNew) {
                open.write(bytes);
                DurableFiles.LOCAL.sync(file.resolveSibling("."));
            }
        }
        open.seek(0);
        open.write(bytes);
    }

    boolean needsSync() {
        return needsSync.get();
    }

    /**
     * Fsyncs the recorded position. Blocks without holding the lock, so that a slow fsync does not delay the next
     * write.
     */
    void sync() {
        try {
            if (needsSync.getAndSet(false)) {
                DurableFiles.LOCAL.syncBytes(file);
            }
        } catch (IOException e) {
            needsSync.set(true);
            LOG.debug("{} is not durable yet", file, e);
        }
    }

    /** Call this before the storage root is unlocked. */
    @Override
    public void close() throws IOException {
        RandomAccessFile open;
        synchronized (this) {
            isClosed = true;
            open = out;
        }
        if (open != null) {
            open.close();
            sync();
        }
    }
}
