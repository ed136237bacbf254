package io.filereplication.membership;

/** Says who owns the server, the state machine and the members of a group with files. */
public enum GroupKind {
    /** The file group of a node. The plugin owns the server, and decides when this node takes part. */
    NODE,
    /** A file group in an application's server, where the application bootstraps the group and changes its members. */
    GUEST,
    /** A file group in an application's server, which gets the members of one of the application's groups. */
    BESIDE,
    /** An application's own group, whose state machine contains the manifest, and need not reply to our requests. */
    INSIDE;

    /** Returns true if the plugin owns the state machine, and so the Raft log contains only its entries. */
    public boolean isFileGroup() {
        return this != INSIDE;
    }
}
