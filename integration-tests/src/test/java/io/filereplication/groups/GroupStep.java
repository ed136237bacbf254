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

    /** Waits until a put is acknowledged. All other puts run in the background, and may fail. */
    record Put(int group) implements GroupStep {}

    record Stop(int server) implements GroupStep {}

    record Start(int server) implements GroupStep {}

    /** Waits until all rules hold. All servers are running. */
    record Check() implements GroupStep {}
}
