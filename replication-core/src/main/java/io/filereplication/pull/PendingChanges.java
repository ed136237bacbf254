package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Decides which paths change together, so that a reader sees each change completely or not at all.
 *
 * <pre>
 *   change 1  delete a, delete b, put c     begins
 *   change 2  delete c, put d               waits: it shares c with change 1
 *
 *   d arrives first:  a and b go and d appears, in one step. Nobody ever sees c.
 *   c arrives first:  a and b go and c appears, in one step. Then change 2 begins.
 * </pre>
 *
 * <p>A change begins at once if it shares no path with an unfinished change. A file and a directory cannot have the
 * same name, so {@code a} and {@code a/x} count as the same path. Changes that are connected by shared paths form a
 * group. A group remembers two states, however many changes it has:
 *
 * <ul>
 *   <li>The <em>begun</em> state stays, unless one of its files {@linkplain #skip cannot be fetched}. When its files
 *       are here, the paths switch to it in one step, even if the log has replaced some of them meanwhile. A path that
 *       is rewritten faster than its files arrive therefore does not starve. The remaining changes then become the
 *       begun state.
 *   <li>The <em>newest</em> state is the result of all changes of the group. If its files are here before those of the
 *       begun state, the paths switch to it directly.
 * </ul>
 *
 * <p>If a new change connects groups, the begun state of the oldest group stays, and the others wait with the newest
 * state. So each change waits only for finitely many steps: no begun state ever needs more files, and a group can only
 * be joined to finitely many older ones.
 *
 * <p>A step may fail on the disk. The group is then suspended until {@link #retry}, and other groups continue. If the
 * disk rejects one path, the other paths wait too, because readers would take them for the complete change. A step that
 * failed halfway is not undone, because readers would see both states during the undo.
 *
 * <p>After a start or an installed snapshot, this node does not know which changes it has missed. The entire difference
 * between the manifest and the published files then counts as one change.
 *
 * <p>Thread-safe, and not part of the {@link Owner}'s state: the store must know of a change as soon as the apply
 * thread has returned. All methods are short and work in memory.
 */
final class PendingChanges {
    /** A new state for some paths: each path gets a file or loses its file. */
    static final class State {
        private final Map<FilePath, Optional<FileEntry>> paths = new LinkedHashMap<>();
        /** Paths whose file was not here at the last check. */
        private final Set<FilePath> missing = new LinkedHashSet<>();
        /** The sequence number of the last change that this state includes. */
        private long number;

        State put(FileEntry entry) {
            paths.put(entry.path(), Optional.of(entry));
            missing.add(entry.path());
            return this;
        }

        State delete(FilePath path) {
            paths.put(path, Optional.empty());
            return this;
        }

        private State add(State later) {
            paths.putAll(later.paths);
            missing.addAll(later.missing);
            number = Math.max(number, later.number);
            return this;
        }

        Map<FilePath, Optional<FileEntry>> paths() {
            return paths;
        }

        List<FileEntry> files() {
            return paths.values().stream().flatMap(Optional::stream).toList();
        }

        /** The paths that lose their file. */
        List<FilePath> removed() {
            return paths.entrySet().stream()
                    .filter(path -> path.getValue().isEmpty())
                    .map(Map.Entry::getKey)
                    .toList();
        }

        private Optional<FileEntry> file(FilePath path) {
            return paths.getOrDefault(path, Optional.empty());
        }

        private boolean has(FileEntry entry) {
            return file(entry.path())
                    .filter(file -> file.version().equals(entry.version()))
                    .isPresent();
        }

        @Override
        public String toString() {
            return paths.toString();
        }
    }

    /** Unfinished changes that are connected by shared paths. */
    private static final class ChangeGroup {
        /** The sequence number of the first change of this group. Lower numbers are older. */
        long opened;
        /** The paths switch to this state next, unless a newer state is complete earlier. */
        State begun;
        /** The result of all changes of the group, applied in order. Has all paths of {@link #begun}. */
        final State newest = new State();
        /** For each path, the sequence number of the last change that modifies it. */
        final Map<FilePath, Long> changed = new HashMap<>();

        ChangeGroup(State first) {
            this.opened = first.number;
            this.begun = first;
        }
    }

    /** A map from paths to values that can also look up the ancestors and descendants of a path. */
    private static final class ByPath<T> {
        final NavigableMap<FilePath, T> map = new TreeMap<>();

        void put(State paths, T value) {
            paths.paths.keySet().forEach(path -> map.put(path, value));
        }

        /** The values of these paths, and of the paths above and below them. */
        Set<T> overlapping(Collection<FilePath> paths) {
            Set<T> found = new LinkedHashSet<>();
            for (FilePath path : map.isEmpty() ? List.<FilePath>of() : paths) {
                for (FilePath above = path; above != null; above = above.parent()) {
                    T value = map.get(above);
                    if (value != null) {
                        found.add(value);
                    }
                }
                found.addAll(path.subtreeOf(map).values());
            }
            return found;
        }
    }

    private final Predicate<FileEntry> isPublished;
    private final Predicate<FileEntry> isHere;
    private final ByPath<ChangeGroup> groups = new ByPath<>();
    /** Groups that must be checked, because a change or a file has arrived. */
    private final Set<ChangeGroup> toCheck = new LinkedHashSet<>();
    /** Groups that are suspended, because publishing their begun state failed. */
    private final Set<ChangeGroup> suspended = new LinkedHashSet<>();

    private long lastNumber;
    /** Changes that arrive while the manifest is compared with the files, merged in order; null at other times. */
    private @Nullable State buffered;

    private long comparisons;
    /**
     * The changes that this node has missed, as found by the last comparison of the manifest with the files. Null once
     * they are published.
     */
    private @Nullable State missed;

    /**
     * Creates an instance without changes. A file counts as <em>here</em> if it is published or kept. The predicates
     * must not do I/O.
     */
    PendingChanges(Predicate<FileEntry> isPublished, Predicate<FileEntry> isKept) {
        this.isPublished = isPublished;
        this.isHere = isPublished.or(isKept);
    }

    /** Adds a change from the log. */
    synchronized void changed(State change) {
        if (buffered != null) {
            buffered.add(change);
        } else if (!change.paths.isEmpty()) {
            Set<ChangeGroup> connected = groups.overlapping(change.paths.keySet());
            // A single path may have a newer state that is already complete, but that next() has not seen: a delete, or
            // a put of the published content. Advance to it now, so that an older version is not published afterwards.
            connected.stream()
                    .filter(group -> group.newest.paths.size() == 1)
                    .filter(group -> !isComplete(group.begun)
                            || group.newest.files().stream().allMatch(isPublished))
                    .forEach(this::advanceToNewest);
            change.number = ++lastNumber;
            ChangeGroup group = connected.isEmpty() ? new ChangeGroup(change) : join(connected);
            group.newest.add(change);
            change.paths.keySet().forEach(path -> group.changed.put(path, change.number));
            groups.put(change, group);
            toCheck.add(group);
        }
    }

    /**
     * Forgets all changes, because the manifest was replaced. Every path counts as changing until {@link #compared} is
     * called.
     */
    synchronized void compare() {
        groups.map.clear();
        toCheck.clear();
        suspended.clear();
        buffered = new State();
        missed = null;
        comparisons++;
    }

    /**
     * Ends the comparison of the manifest with the files. Does nothing if {@link #compare} was called again since,
     * because the result is then out of date.
     *
     * @param comparison the result of {@link #comparison} when the comparison began
     * @param difference becomes one change, together with the changes that arrived meanwhile; null if files may appear
     *     one by one
     */
    synchronized void compared(long comparison, @Nullable State difference) {
        if (comparison != comparisons || buffered == null) {
            return;
        }
        State later = buffered;
        buffered = null;
        if (difference != null) {
            changed(difference.add(later));
            missed = difference.paths.isEmpty() ? null : difference;
        }
    }

    /** Returns true between {@link #compare} and {@link #compared}. */
    synchronized boolean isComparing() {
        return buffered != null;
    }

    /** The number of the current or last comparison. */
    synchronized long comparison() {
        return comparisons;
    }

    /**
     * Merges the groups into the largest one. The merged group takes its next state from the oldest group that is not
     * suspended, or from the oldest group if all are.
     */
    private ChangeGroup join(Set<ChangeGroup> connected) {
        Comparator<ChangeGroup> byAge = Comparator.comparingLong(group -> group.opened);
        ChangeGroup oldest = Collections.min(connected, byAge);
        ChangeGroup leading = Collections.min(
                connected,
                Comparator.<ChangeGroup, Boolean>comparing(suspended::contains).thenComparing(byAge));
        ChangeGroup largest = Collections.max(connected, Comparator.comparingInt(group -> group.newest.paths.size()));
        for (ChangeGroup other : connected) {
            if (other != largest) {
                largest.newest.add(other.newest);
                largest.changed.putAll(other.changed);
                groups.put(other.newest, largest);
                toCheck.remove(other);
            }
        }
        largest.opened = oldest.opened;
        largest.begun = leading.begun;
        boolean isSuspended = suspended.contains(leading);
        suspended.removeAll(connected);
        if (isSuspended) {
            suspended.add(largest);
        }
        return largest;
    }

    /** Records that all bytes of this file are here. */
    void arrived(FileEntry entry) {
        check(entry.path());
    }

    /** Lets {@link #next} check the change of this path again, if there is one. */
    synchronized void check(FilePath path) {
        ChangeGroup group = groups.map.get(path);
        if (group != null) {
            toCheck.add(group);
        }
    }

    /**
     * Returns true if there may be files to publish: a change must be checked, or single files are waiting. Always
     * false while the manifest is compared with the files.
     */
    synchronized boolean mayPublish(boolean areSingleFilesWaiting) {
        return buffered == null && (areSingleFilesWaiting || !toCheck.isEmpty());
    }

    /**
     * Returns the next paths to change in one step, or null if no change has all its files here. Call {@link #finished}
     * or {@link #failed} before the next call.
     */
    synchronized @Nullable State next() {
        for (Iterator<ChangeGroup> each = toCheck.iterator(); each.hasNext(); each.remove()) {
            ChangeGroup group = each.next();
            // The newest state is preferred only if it has the same paths, because an additional path might fail on the
            // disk.
            boolean prefersNewest = group.newest.paths.size() == group.begun.paths.size();
            if (!suspended.contains(group)
                    && ((prefersNewest && advanceToNewest(group))
                            || isComplete(group.begun)
                            || advanceToNewest(group))) {
                return group.begun;
            }
        }
        return null;
    }

    /**
     * Makes the group's newest state the next one to publish, if all its files are here. Returns true if the next state
     * has changed.
     */
    private boolean advanceToNewest(ChangeGroup group) {
        boolean canAdvance = group.begun.number != group.newest.number && isComplete(group.newest);
        if (canAdvance) {
            group.begun = new State().add(group.newest);
        }
        return canAdvance;
    }

    /**
     * Stops waiting for {@code entry} if a later change of its group has replaced or deleted it. The newest state then
     * becomes the next one to publish, and is returned. Returns null otherwise.
     */
    synchronized @Nullable State skip(FileEntry entry) {
        ChangeGroup group = groups.map.get(entry.path());
        if (group == null || !group.begun.has(entry) || group.newest.has(entry)) {
            return null;
        }
        group.begun = new State().add(group.newest);
        toCheck.add(group);
        return group.begun;
    }

    /**
     * Returns true if all files of the state are here. A file that was found is not checked again, because the apply
     * thread may wait for this lock.
     */
    private boolean isComplete(State state) {
        for (Iterator<FilePath> each = state.missing.iterator(); each.hasNext(); each.remove()) {
            Optional<FileEntry> file = state.file(each.next());
            if (file.isPresent() && !isHere.test(file.get())) {
                return false;
            }
        }
        return true;
    }

    /**
     * Records that the paths of {@code done} have changed. The remaining changes of their group become its begun state.
     *
     * @return the files that are needed now and are not here
     */
    synchronized List<FileEntry> finished(State done) {
        ChangeGroup group = groupOf(done);
        if (group == null || group.begun != done) {
            return List.of();
        }
        forgetMissed(done);
        for (FilePath path : done.paths.keySet()) {
            if (group.changed.getOrDefault(path, 0L) <= done.number) {
                group.changed.remove(path);
                group.newest.paths.remove(path);
                group.newest.missing.remove(path);
                groups.map.remove(path);
            }
        }
        group.begun = new State().add(group.newest);
        if (group.newest.paths.isEmpty()) {
            toCheck.remove(group);
        } else {
            toCheck.add(group);
        }
        return group.begun.files().stream().filter(file -> !isHere.test(file)).toList();
    }

    /** Clears {@link #missed} if {@code state} includes the missed changes. */
    private void forgetMissed(State state) {
        if (missed != null
                && state.paths.containsKey(missed.paths.keySet().iterator().next())) {
            missed = null;
        }
    }

    /**
     * Records that this step failed on the disk. Its group is suspended, but still accepts later changes. Returns false
     * if the step is no longer pending.
     */
    synchronized boolean failed(State step) {
        ChangeGroup group = groupOf(step);
        if (group == null || group.begun != step) {
            return false;
        }
        suspended.add(group);
        return true;
    }

    /**
     * Resumes the suspended groups, with their newest state if its files are here. A later change may have removed the
     * obstacle.
     */
    synchronized void retry() {
        suspended.forEach(this::advanceToNewest);
        toCheck.addAll(suspended);
        suspended.clear();
    }

    /** Returns the group that has the paths of {@code state}, or null if they are in no unfinished change. */
    private @Nullable ChangeGroup groupOf(State state) {
        return state.paths.isEmpty()
                ? null
                : groups.map.get(state.paths.keySet().iterator().next());
    }

    /**
     * Returns true while {@code change} is the next state of its group to publish. Always false after {@link #compare}.
     */
    synchronized boolean isUnfinished(State change) {
        ChangeGroup group = groupOf(change);
        return group != null && group.begun == change;
    }

    /** Returns true if an unfinished change has this path, or a path above or below it. */
    synchronized boolean has(FilePath path) {
        return buffered != null || !groups.overlapping(List.of(path)).isEmpty();
    }

    /** Returns true if an unfinished change still needs this version, in the next or the newest state of its group. */
    synchronized boolean awaits(FileEntry entry) {
        ChangeGroup group = groups.map.get(entry.path());
        return group != null && (group.newest.has(entry) || group.begun.has(entry));
    }

    /**
     * Returns true if an earlier change may still replace or remove the file of {@code entry}. A path can have that
     * content ahead of its turn, because it had the content before, or because a program has put the file there.
     */
    synchronized boolean mayUndo(FileEntry entry) {
        ChangeGroup group = groups.map.get(entry.path());
        if (group == null || !group.begun.paths.containsKey(entry.path())) {
            return false;
        }
        return group.begun
                .file(entry.path())
                .map(next -> entry.contentLsn().isAfter(next.contentLsn()) && !next.hasContentOf(entry))
                .orElseGet(() -> group.newest.file(entry.path()).isPresent());
    }

    /** Returns the versions of this path that unfinished changes still need. */
    synchronized List<FileEntry> awaited(FilePath path) {
        ChangeGroup group = groups.map.get(path);
        return group == null
                ? List.of()
                : Stream.of(group.newest, group.begun)
                        .flatMap(state -> state.file(path).stream())
                        .distinct()
                        .toList();
    }

    /**
     * Returns the version that the caller should try to {@link #skip} when {@code entry} does not fit on the disk. This
     * is {@code entry} itself if no other path changes with it. Otherwise, if the group's next switch publishes a
     * single file and changes no other path, it is that file. In all other cases the result is empty, and the caller
     * publishes the files one by one.
     */
    synchronized Optional<FileEntry> toSkipForSpace(FileEntry entry) {
        ChangeGroup group = groups.map.get(entry.path());
        if (group == null || group.newest.paths.size() == 1) {
            return Optional.of(entry);
        }
        return group.begun.paths.size() == 1 ? group.begun.files().stream().findAny() : Optional.empty();
    }

    /** The number of paths in unfinished changes. */
    synchronized int size() {
        return groups.map.size();
    }

    /**
     * Forgets all changes that are connected with this path, and returns their newest state; null if there are none.
     */
    synchronized @Nullable State giveUp(FilePath path) {
        ChangeGroup group = groups.map.get(path);
        return group == null ? null : giveUp(group);
    }

    private State giveUp(ChangeGroup group) {
        group.newest.paths.keySet().forEach(groups.map::remove);
        toCheck.remove(group);
        suspended.remove(group);
        forgetMissed(group.newest);
        return group.newest;
    }

    /**
     * Gives up the groups that only delete files, and the others too if they have more than {@code maxPaths} paths.
     * Returns their newest states. The deletes go first, because a part of them never shows new files beside old ones.
     */
    synchronized List<State> giveUpBacklog(int maxPaths) {
        List<State> givenUp =
                new ArrayList<>(giveUpEach(group -> group.newest.files().isEmpty()));
        if (size() > maxPaths) {
            givenUp.addAll(giveUpEach(group -> true));
        }
        return givenUp;
    }

    private List<State> giveUpEach(Predicate<ChangeGroup> isSelected) {
        List<ChangeGroup> selected =
                groups.map.values().stream().distinct().filter(isSelected).toList();
        return selected.stream().map(this::giveUp).toList();
    }

    /**
     * Like {@link #giveUp(FilePath)}, for the missed changes that a comparison has found. Returns null if they are
     * already published.
     */
    synchronized @Nullable State giveUp(State difference) {
        return difference == missed
                ? giveUp(difference.paths.keySet().iterator().next())
                : null;
    }
}
