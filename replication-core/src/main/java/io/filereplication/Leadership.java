package io.filereplication;

import org.jspecify.annotations.Nullable;

/** The node as {@code OneWriter} sees it. Thread-safe, and only {@link #take} blocks. */
@Internal
public interface Leadership {
    /**
     * Returns true if the instance at {@code address} is to write. A real node has only one, and ignores the address.
     */
    boolean isLeader(String address);

    /** Tries once to hand the leadership to a voter that can store files. Does nothing if there is none. */
    void stepAside();

    /** Keeps the group from becoming quiet for some seconds, because {@link #stepAside} then waits for new probes. */
    void noteWork();

    /**
     * Tries once to make the instance at {@code address} the leader, for a migration. Blocks for a few seconds. Until
     * the hold is closed, no other instance takes the leadership, and this one hands over only if it cannot work.
     *
     * @throws ChangeRefusedException with the reason {@code NOT_SENT} if a later attempt may succeed, for example when
     *     this node has caught up, and {@code INVALID} if this node cannot lead
     */
    Hold take(String address) throws ChangeRefusedException, InterruptedException;

    /** The result of {@link #take}. Close it once. */
    @Internal
    interface Hold extends AutoCloseable {
        @Override
        void close();
    }

    /** Shows the problem of the writer with this token in the node's status. Null withdraws it. */
    void report(FilePath token, @Nullable Problem problem);

    /**
     * Reports to the members that this node runs a writer for {@code prefix}, whether or not it leads. Idempotent. A
     * writer repeats this call, because a node that replaces its server to join a group forgets it.
     */
    void addWriter(String prefix);

    /** Ends the report of {@link #addWriter}. Call this when the writer can no longer commit. */
    void removeWriter(String prefix);

    /** Tells {@code listener} of the later changes of the manifest, until the result is run. */
    Runnable listen(ManifestListener listener);

    /** The way from a writer of this node to the writer of the leader. */
    CommandPort commands();
}
