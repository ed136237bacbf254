package io.filereplication.beside;

import java.util.Collection;
import java.util.HashSet;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * The servers whose records prove something about a group. A configuration can list a server that the group has never
 * reached, and whose record is still about an earlier group with the same id. But such servers are a minority of its
 * voters, so half of the voters always include a true member.
 *
 * <p>For example, a group that began on n1, n2 and n3, and has added n4, has the sets {n1, n2, n3} and {n4}.
 *
 * @param sets the voters of configurations, and a set of one for each server that is known to have had the group
 */
record Witnesses(Set<Set<RaftPeerId>> sets) {
    static final Witnesses NONE = new Witnesses(Set.of());

    /** Keeps a record small: each of two servers suffices alone, and so makes some larger sets unnecessary. */
    Witnesses {
        Set<RaftPeerId> certain = sets.stream()
                .filter(set -> set.size() <= 2)
                .flatMap(Set::stream)
                .collect(Collectors.toSet());
        sets = Stream.concat(
                        certain.stream().map(Set::of),
                        sets.stream().filter(set -> hasHalf(set, server -> !certain.contains(server))))
                .collect(Collectors.toUnmodifiableSet());
    }

    /** Adds servers that are known to have had the group. */
    Witnesses withEach(Collection<RaftPeerId> servers) {
        return with(servers.stream().map(Set::of).toList());
    }

    Witnesses with(Collection<Set<RaftPeerId>> more) {
        Set<Set<RaftPeerId>> all = new HashSet<>(sets);
        return all.addAll(more) ? new Witnesses(all) : this;
    }

    /** Returns true if at least one of {@code servers} must have had the group. */
    boolean includeOneOf(Set<RaftPeerId> servers) {
        return sets.stream().anyMatch(set -> hasHalf(set, servers::contains));
    }

    private static boolean hasHalf(Set<RaftPeerId> set, Predicate<RaftPeerId> wanted) {
        return !set.isEmpty() && 2 * set.stream().filter(wanted).count() >= set.size();
    }
}
