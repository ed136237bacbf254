package io.filereplication.beside;

import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.function.Consumer;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/**
 * One group of an application on this server, with its files: everything that {@link GroupOwner} reads or changes.
 *
 * <p>The owner calls these methods on workers, and each one may block. It makes one change of a group at a time, except
 * that {@link #start} and {@link #follow} may overlap with others. A change of the disk is durable on return.
 */
public interface LocalGroup {
    /** The ways in which a server has the files of a group. */
    enum Kind {
        /** A file group that the server opens and closes as the application's group comes and goes. */
        MANAGED,
        /** A file group that the application has given to the plugin. It stays open, and keeps its log. */
        FIXED,
        /** A manifest inside the application's state machine, which needs no file group. */
        INSIDE
    }

    /** The state of the storage root, and of the other parts that work on it. */
    enum Parts {
        CLOSED,
        OPEN,
        /** Open with the settings of an earlier state machine of the application. */
        OUTDATED,
        /** Open, while the server is still removing the file group. */
        REMOVING,
        /** Open, but the file group has failed to start, or a client has removed it. */
        BROKEN
    }

    /** The Raft data of the file group on this server's disk. */
    enum Stored {
        NOTHING,
        /** Only the marker that this server has seen a member with committed entries. */
        MARKER,
        LOG
    }

    /**
     * The result of {@link #inspect}.
     *
     * @param application null if the server lacks the application's group
     * @param storesApplication true if the server has that group, or its directory
     * @param log see {@link #readLog}
     * @param files null if the server lacks the file group
     * @param history that of the file group's committed entries; null unless it runs and has some
     * @param isPaused true while {@link #start} keeps this server out of the file group's elections
     */
    record Inspection(
            @Nullable Replica application,
            boolean storesApplication,
            @Nullable ApplicationLog log,
            Parts parts,
            Stored stored,
            @Nullable Replica files,
            @Nullable UUID history,
            boolean isPaused) {}

    /** The id of the application's group. Never blocks. */
    RaftGroupId id();

    /** Never blocks. */
    Kind kind();

    /** Returns true if the leader of the file group changes its members. Never blocks. */
    boolean followsMembers();

    /**
     * Changes nothing. Waits while Ratis adds one of the two groups, so no change may wait for this call. Returns null
     * unless the server runs.
     */
    @Nullable
    Inspection inspect() throws IOException;

    /**
     * Returns the log of the application's group, or its last state after a removal. Returns null if it has not
     * started. Waits like {@link #inspect}.
     */
    @Nullable
    ApplicationLog readLog();

    /** Like {@link #readLog}, but uses the group of the last lookup. Never blocks. */
    @Nullable
    ApplicationLog lastLog();

    /** Makes {@link #lastLog} return null, as after a restart. Call this only after the group was removed. */
    void forgetLastLog();

    /** Returns true if the application's group had no Raft directory on this server when it was added. Never blocks. */
    boolean isNew();

    /** Returns false if the storage root is missing or was never used. */
    boolean hasRoot() throws IOException;

    GroupRecord load() throws IOException;

    void store(GroupRecord record) throws IOException;

    /**
     * Opens the parts, after it has closed them if they are open. Unless {@code usesLog} is true, the log stays set
     * aside, so that Ratis does not open it.
     */
    void open(boolean usesLog) throws IOException;

    /**
     * The open parts accept no more changes, serve no peer, and are hidden from the application. Does not wait for
     * Ratis.
     */
    void abandonParts();

    /** Adds the file group to the server. Waits for the thread of Ratis that also calls the application's registry. */
    void start(Step.Start start) throws IOException;

    /** Takes the file group off the server, closes the parts, and sets the log aside. */
    void close() throws IOException;

    /** Gives a storage root that has been used a name of its own, and opens the parts on an empty one. */
    void retireRoot(@Nullable UUID history) throws IOException;

    /** Gives the log a name of its own, under which nobody opens it again. */
    void retireLog(@Nullable UUID history) throws IOException;

    /** Throws if the storage root contains something that must stay. */
    void requireDeletable() throws IOException;

    void deleteLog() throws IOException;

    void deleteRoot() throws IOException;

    /** Deletes the record and all other markers. */
    void deleteRecord() throws IOException;

    /** Requests the state of both groups from another server. */
    Referral request(RaftPeer server) throws IOException, InterruptedException;

    /** Tells {@code server} that the file group needs it. {@code voters} are those of the application's group. */
    void recall(RaftPeer server, List<RaftPeer> voters) throws IOException;

    /**
     * Changes one member of the file group, which may take hours. Returns the reasons why no member can be changed, or
     * an empty string.
     *
     * @param onWaiting gets the reason for each wait, and throws {@link CancellationException} to end the change
     */
    String follow(Step.Change change, Consumer<String> onWaiting) throws InterruptedException;
}
