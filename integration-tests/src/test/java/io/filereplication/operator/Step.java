package io.filereplication.operator;

/**
 * One thing that the operator does. A step names roles, not nodes, so that it depends on the seed alone.
 *
 * @param seed for the details, such as the part of a disk
 */
record Step(Action action, Who who, long seed) {
    enum Action {
        /** Gives the roles of {@link Who} to the present members. */
        CAST,
        STOP,
        KILL,
        START,
        START_WITH_STALE_LIST,
        TAKE_IMAGE,
        /** Loses or rolls back a part of the disk, but only if the guarantees survive. */
        DAMAGE,
        /** The same, whatever it costs. */
        DAMAGE_RECKLESSLY,
        /** Loses the complete disk, but only if the guarantees survive. */
        LOSE_DISK,
        /** Loses the complete disk, whatever it costs. */
        LOSE_DISK_RECKLESSLY,
        /** Loses the machine, but only if the guarantees survive. Its replacement gets another address. */
        LOSE_MACHINE,
        /** Loses the disk that has the only copy of a file. The replacement may get another address. */
        LOSE_ONLY_COPY,
        /** Starts the machine with a copy of another member's directory, and then follows the advice. */
        COPY_DIRECTORY,
        /** Replaces the machine at another address. The old one returns while its replacement is down. */
        REPLACE_AND_REVIVE,
        /** Gives these machines new addresses, and restarts all nodes with the new list. */
        CHANGE_ADDRESSES,
        /** Starts a spare machine that lists only itself, and runs {@code member add}. */
        ADD,
        /** Starts a spare machine that asks to join, or that wrongly lists itself as a first member. */
        START_SPARE,
        /** Restarts the machine with a list that has a spare, which is not started, and may never come. */
        LIST_SPARE,
        /** Starts a listener, which joins or is added, unless there is one. */
        ADD_LISTENER,
        /** Removes the member, and lets it join with the other role. */
        CHANGE_ROLE,
        /** Runs {@code member remove} with the name of a machine that has another id. */
        REMOVE_BY_NAME,
        REMOVE,
        REMOVE_BY_FORCE,
        /** The leader removes itself with Ratis's {@code setConfiguration}, as an application may. */
        RECONFIGURE,
        /** Removes the member, and adds its machine under a new name. */
        REPLACE,
        RECOVER,
        BACK_UP,
        /** Cuts the links between these machines and the others, maybe in one direction only. */
        PARTITION,
        CUT_ONE_LINK,
        /** Raft's messages pass, but files and snapshots do not reach these machines. */
        STALL_DOWNLOADS,
        /** The same, but the first machine of the cast can still send them. */
        STALL_DOWNLOADS_EXCEPT_FROM_FIRST,
        MEND_NETWORK,
        /** Waits for a few acknowledged changes, or for some elections. */
        WRITE,
        /** Waits for so many changes that an absent member needs a snapshot. */
        WRITE_MUCH,
        /** Pauses the clients until the next {@code WRITE}. */
        IDLE,
        /** Pauses the clients, and waits for some elections or until the node has the leader's commit index. */
        AWAIT_CATCH_UP,
        /** Gives nodes without a log the time to elect a leader. */
        AWAIT_BOOTSTRAP,

        // Only for an application.

        /** Waits up to two elections, so that the next step meets another moment of a change. */
        DELAY,
        /** Stops and erases each removed server as soon as the status allows it. */
        RETIRE,
        /** The servers pull no files until the repair, like servers that have very many to fetch. */
        PAUSE_PULLING,
        /** The files have no leader until their members restart, while the application's group works. */
        PAUSE_ELECTIONS,
        /** Kills the removed servers although the status forbids it, and checks the other servers. */
        STOP_TOO_EARLY,
        /** Uses the commands for files, makes a backup, destroys files, and restores them. */
        USE_COMMANDS,
        ROTATE_SECRET,
        /** Loses the storage root of a stopped server. */
        LOSE_FILES,
        /** Loses the Raft directory of the files on a stopped server. The application's log stays. */
        LOSE_LOG
    }

    /** The cast is the voters in a random order, with the leader last. */
    enum Who {
        NOBODY,
        /** The leader of this moment. */
        LEADER,
        /** A random machine with a node, member or not. */
        ANY,
        /** A random member without a filter. */
        UNFILTERED,
        /** The machine whose settings make it a listener. */
        LISTENER,
        ALL,
        FIRST,
        ALL_BUT_FIRST,
        /** The largest minority, from the beginning of the cast. */
        MINORITY,
        /** The member after the minority. */
        NEXT,

        // Only for an application. Its cast is its members, with the oldest first.

        APPLICATION_LEADER,
        /** The server that was started last. */
        NEWEST
    }

    @Override
    public String toString() {
        return who == Who.NOBODY ? action.toString() : action + " " + who;
    }
}
