package io.filereplication.membership;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/**
 * Counts the copies of each file before a change of voters. A voter that is caught up has every file except those that its filter
 * excludes. No file is examined if the voters without a filter provide the needed copies.
 *
 * <p>Filters can allow a file fewer copies than {@link GroupMembers#neededCopies}. Such a file prevents only a change that takes a copy
 * away. Otherwise the group could neither replace a lost disk nor gain a voter that wants the file. The filter of a new voter is unknown,
 * because Ratis passes no query to a node before it is a member.
 *
 * <p>Not thread-safe. Makes one count.
 */
public final class FilteredCopies {
    private final Source source;
    private final GroupMembers now;
    private final GroupMembers next;
    /** The remaining voters that have every file that they want. */
    private final List<NodeId> caughtUp;
    /** The voters that did not reply during this count, with the reasons. */
    private final Map<NodeId, String> silent = new TreeMap<>();

    /** The files and filters of a group. Methods may block. */
    public interface Source {
        /** Returns some paths after {@code after} that were registered up to this log index, in order. Empty at the end. */
        List<FilePath> paths(long index, @Nullable FilePath after);

        /** Returns true if {@code member} is known to have no filter. */
        boolean wantsAll(NodeId member) throws IOException, InterruptedException;

        /** Returns the positions in {@code paths} of the files that {@code member} excludes and does not have. */
        BitSet excluded(NodeId member, List<FilePath> paths) throws IOException, InterruptedException;
    }

    /** {@code lacking} are the members that do not have every file that they want. */
    public FilteredCopies(Source source, GroupMembers now, GroupMembers next, Set<NodeId> lacking) {
        this.source = source;
        this.now = now;
        this.next = next;
        this.caughtUp = next.votersAlsoIn(now).stream()
                .filter(voter -> !lacking.contains(voter))
                .toList();
    }

    /** Returns the reason against the change, if there is one. {@code mayContinue} is called between pages of files. */
    public Optional<String> obstacle(long index, BooleanSupplier mayContinue) throws InterruptedException {
        List<NodeId> filtered = new ArrayList<>();
        for (NodeId voter : caughtUp) {
            if (!wantsAll(voter)) {
                filtered.add(voter);
            }
        }
        if (caughtUp.size() - filtered.size() >= next.neededCopies()) {
            return Optional.empty();
        }
        List<FilePath> paths = source.paths(index, null);
        while (!paths.isEmpty()) {
            Optional<String> obstacle = obstacle(paths, filtered);
            if (obstacle.isPresent()) {
                return obstacle;
            }
            FilePath last = paths.get(paths.size() - 1);
            paths = source.paths(index, last);
            if (!paths.isEmpty() && !mayContinue.getAsBoolean()) {
                return Optional.of("the copies were counted only up to " + last + ". Allow more time");
            }
        }
        return Optional.empty();
    }

    private Optional<String> obstacle(List<FilePath> paths, List<NodeId> filtered) throws InterruptedException {
        Map<NodeId, BitSet> excluded = new TreeMap<>();
        for (NodeId voter : filtered) {
            excluded.put(voter, excluded(voter, paths));
        }
        BitSet unharmed = null;
        for (int i = 0; i < paths.size(); i++) {
            int file = i;
            List<NodeId> without = filtered.stream()
                    .filter(voter -> silent.containsKey(voter)
                            || excluded.getOrDefault(voter, new BitSet()).get(file))
                    .toList();
            int copies = caughtUp.size() - without.size();
            if (copies >= next.neededCopies()) {
                continue;
            }
            unharmed = unharmed == null ? unharmed(paths) : unharmed;
            if (copies == 0 || !unharmed.get(file)) {
                return Optional.of(paths.get(file) + " must be on " + next.neededCopies()
                        + " of the remaining voters, but is on " + copies + ". "
                        + without.stream()
                                .map(voter -> voter + ": " + silent.getOrDefault(voter, "its filter excludes the file"))
                                .collect(Collectors.joining("; ")));
            }
        }
        return Optional.empty();
    }

    /** Returns the positions of the files that are as safe after the change as before, and that cannot gain a copy by waiting. */
    private BitSet unharmed(List<FilePath> paths) throws InterruptedException {
        BitSet unharmed = new BitSet();
        if (!caughtUp.equals(next.votersAlsoIn(now)) || !silent.isEmpty()) {
            return unharmed;
        }
        unharmed.set(0, paths.size());
        for (RaftPeer leaving : now.votersNotIn(next)) {
            // The copies of a voter whose address another node has taken are lost already.
            if (next.voters().stream().noneMatch(voter -> voter.getAddress().equals(leaving.getAddress()))) {
                unharmed.and(excluded(RaftIds.nodeId(leaving), paths));
            }
        }
        return unharmed;
    }

    private boolean wantsAll(NodeId voter) throws InterruptedException {
        try {
            return source.wantsAll(voter);
        } catch (IOException e) {
            silent(voter, e);
            return false;
        }
    }

    /** Returns no position if the voter is silent. */
    private BitSet excluded(NodeId voter, List<FilePath> paths) throws InterruptedException {
        try {
            return silent.containsKey(voter) ? new BitSet() : source.excluded(voter, paths);
        } catch (IOException e) {
            silent(voter, e);
            return new BitSet();
        }
    }

    private void silent(NodeId voter, IOException failure) {
        silent.put(voter, "it does not answer (" + Reasons.of(failure) + ")");
    }
}
