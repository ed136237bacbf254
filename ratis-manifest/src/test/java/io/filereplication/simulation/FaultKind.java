package io.filereplication.simulation;

/** What can go wrong, or merely happen at a bad moment. */
enum FaultKind {
    // The network, seen by the node that asks.
    CONNECTION_REFUSED(Reach.TASK, 90),
    REQUEST_LOST(Reach.TASK, 50),
    ANSWER_BROKEN_OFF(Reach.TASK, 60),
    MESSAGE_LOST(Reach.TASK, 60),
    MESSAGE_DELAYED(Reach.TASK, 160),
    MESSAGES_REORDERED(Reach.TASK, 200),
    MESSAGE_REPEATED(Reach.TASK, 100),
    MESSAGE_CORRUPTED(Reach.TASK, 80),
    MESSAGE_TRUNCATED(Reach.TASK, 60),
    // The disk.
    STORAGE_ERROR(Reach.TASK, 10),
    SHORT_WRITE(Reach.TASK, 20),
    DISK_FULL(Reach.TASK, 0),
    /** An interrupt aborts a read or a write. */
    INTERRUPTED(Reach.TASK, 0),
    SLOW_STORAGE(Reach.TASK, 24),
    ROT(Reach.NODE, 0),
    FILE_TAKEN_AWAY(Reach.NODE, 0),
    /** A complete file cannot get its path, until an operator removes what blocks it. */
    PATH_BLOCKED(Reach.NODE, 0),
    JOURNAL_LOST(Reach.NODE, 0),
    FILES_MOVED(Reach.NODE, 0),
    // The process and its machine.
    CRASH(Reach.NODE, 0),
    POWER_LOSS(Reach.NODE, 0),
    STOPPED_FOR_A_WHILE(Reach.NODE, 0),
    CLOCK_JUMP(Reach.NODE, 0),
    RESTART(Reach.NODE, 0),
    /** From then on the process applies nothing. */
    LOG_FAILED(Reach.NODE, 0),
    /** All members lose their Raft logs, and another history begins. */
    LOG_LOST(Reach.NODE, 0),
    // The operator and the application.
    PULLING_PAUSED(Reach.NODE, 0),
    BANDWIDTH_LIMITED(Reach.NODE, 0),
    SECRET_ROTATED(Reach.NODE, 0),
    /** The application calls a method from within a callback. */
    CALLED_BACK(Reach.NODE, 200),
    // The log: nothing of this is wrong, but it may come at a bad moment. It counts only when a pull is under way.
    UPDATE(true),
    DELETE(true),
    SEVERAL_PATHS(true),
    REGISTERED_AGAIN(true),
    REGISTERED_IN_PLACE(true),
    RESTORED(true),
    NOT_WANTED(true),
    SNAPSHOT_INSTALLED(true),
    MEMBERS_CHANGED(true),
    /** The opening of a process's writer session, before which nothing is pulled. */
    OPENING_LOST(Reach.NODE, 150),
    PROPOSAL_LOST(Reach.NODE, 30),
    PROPOSAL_REJECTED(Reach.NODE, 30);

    /** Whom a fault hits. */
    enum Reach {
        /** One port call of one task, and so the pulls that the task works on. */
        TASK,
        /** Every pull of the node. */
        NODE
    }

    final Reach reach;
    /** How often it happens, of 1000 occasions, at the usual intensity; 0 when the disturbance decides by itself. */
    final int permille;
    /** Whether it belongs to every day. */
    final boolean isOrdinary;

    FaultKind(Reach reach, int permille) {
        this(reach, permille, false);
    }

    FaultKind(boolean isOrdinary) {
        this(Reach.NODE, 0, isOrdinary);
    }

    FaultKind(Reach reach, int permille, boolean isOrdinary) {
        this.reach = reach;
        this.permille = permille;
        this.isOrdinary = isOrdinary;
    }
}
