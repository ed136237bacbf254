package io.filereplication.groups;

import java.util.List;
import java.util.SortedSet;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.stream.Stream;

/** The members of one group according to the program. A deleted group keeps its last members. One thread changes it. */
final class Layout {
    final SortedSet<Integer> voters;
    final SortedSet<Integer> listeners = new ConcurrentSkipListSet<>();
    boolean isDeleted;

    Layout(List<Integer> voters) {
        this.voters = new ConcurrentSkipListSet<>(voters);
    }

    List<Integer> members() {
        return Stream.concat(voters.stream(), listeners.stream()).toList();
    }

    boolean livesOn(int server) {
        return !isDeleted && members().contains(server);
    }

    void add(int server, boolean asListener) {
        (asListener ? listeners : voters).add(server);
    }

    void remove(int server) {
        voters.remove(server);
        listeners.remove(server);
    }

    @Override
    public String toString() {
        return (isDeleted ? "deleted, " : "") + "voters " + voters + ", listeners " + listeners;
    }
}
