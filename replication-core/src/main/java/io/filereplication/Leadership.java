package io.filereplication;

import org.jspecify.annotations.Nullable;

/** The node as {@code OneWriter} sees it. Thread-safe, and no method blocks. */
@Internal
public interface Leadership {
    /**
     * Returns true if the instance at {@code address} is to write. A real node has only one, and ignores the address.
     */
    boolean isLeader(String address);

    /** Tries once to hand the leadership to a voter that can store files. Does nothing if there is none. */
    void stepAside();

    /** Shows the problem of the writer with this token in the node's status. Null withdraws it. */
    void report(FilePath token, @Nullable Problem problem);
}
