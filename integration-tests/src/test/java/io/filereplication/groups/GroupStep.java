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

    record Start(int server) implements GroupStep {}

    /** Waits until all rules hold. All servers are running. */
    record Check() implements GroupStep {}

    /** Waits until the files of one group work, while the server that it has just left is stopped. */
    record CheckFiles(int group) implements GroupStep {}
}
