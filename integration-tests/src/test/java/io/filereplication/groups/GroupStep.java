package io.filereplication.groups;

import java.util.List;

/** One action of the program. Groups and servers are numbered from 0. */
sealed interface GroupStep {
    /** Adds a new group to its voters. */
    record Create(int group, List<Integer> voters) implements GroupStep {}

    /** Adds the group to a server, and makes that server a member. */
    record Join(int group, int server, boolean asListener) implements GroupStep {}

    /** Removes a member from the configuration, and then removes the group from that server at once. */
    record Leave(int group, int server, boolean keepsDirectory) implements GroupStep {}

    /** Removes the group from all its members. */
    record Delete(int group, boolean keepsDirectory) implements GroupStep {}

    /** Adds a deleted group to its last members. */
    record AddAgain(int group) implements GroupStep {}

    /** Creates a new group with the id of a deleted one, on servers that store nothing of that id. */
    record Reuse(int group, List<Integer> voters) implements GroupStep {}

    /**
     * Calls {@code deleteFiles} on a former member. All servers run before and after this step.
     *
     * @param isAlone true if all servers stop first, and only this one starts before the call
     */
    record DeleteFiles(int group, int server, boolean isAlone) implements GroupStep {}

    /** Waits until a put is acknowledged. All other puts run in the background, and may fail. */
    record Put(int group) implements GroupStep {}

    record Stop(int server) implements GroupStep {}

    /**
     * Kills a server during a {@link Join} or a {@link Leave}, and starts it again.
     *
     * @param isInFiles true for an entry of the file group, and false for one of the program's own group
     * @param entry 1 for the joint configuration, and 2 for the final one. A replay counts from the start of the log
     * @param awaitsCommit false if the server halts as soon as the entry is on its disk
     * @param downSeconds the time until the restart
     */
    record Kill(
            int group,
            GroupStep change,
            int server,
            Role role,
            boolean isInFiles,
            int entry,
            boolean awaitsCommit,
            int downSeconds)
            implements GroupStep {}

    /** The part of a killed server in the change. */
    enum Role {
        /** A voter that gets the leadership first. */
        LEADER,
        /** Any member, or the server that joins. */
        ANY,
        /** The server that joins, while it replays earlier changes. */
        REPLAYING
    }

    record Start(int server) implements GroupStep {}

    /** Waits until all rules hold. All servers are running. */
    record Check() implements GroupStep {}

    /** Waits until the files of one group work, while the server that it has just left is stopped. */
    record CheckFiles(int group) implements GroupStep {}
}
