package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.manifest.ApplyOutcome;
import io.filereplication.manifest.Manifest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * The entries that Raft has committed, and their effect on the leader's manifest. An entry may have several changes,
 * and each is atomic by itself. So the changes have numbers of their own, their <em>positions</em>. Position 0 is the
 * empty manifest.
 */
final class ReplicatedLog {
    /** The manifest and the members after a log entry. Immutable. */
    record State(SortedMap<FilePath, FileEntry> entries, Set<NodeId> members) {}

    /** The effect of one change on the contents of the paths, and the manifest after it. */
    record Change(List<FileEntry> registered, List<FileEntry> deleted, SortedMap<FilePath, FileEntry> entries) {
        List<FilePath> paths() {
            return Stream.concat(registered.stream(), deleted.stream())
                    .map(FileEntry::path)
                    .toList();
        }
    }

    /** An entry without bytes sets the members. {@code position} is that of the last change up to this entry. */
    private record LogEntry(@Nullable ByteString bytes, Set<NodeId> members, int position) {}

    final Signal grew = new Signal();

    private final Book book;
    private final List<LogEntry> log = new ArrayList<>();
    private final List<Change> changes = new ArrayList<>();
    private final Map<Lsn, Integer> positions = new HashMap<>();
    /** Each entry that the manifest has had, by the operation that wrote it. */
    private final Map<Lsn, FileEntry> written = new HashMap<>();

    private Manifest leader;
    private int history;

    /** A log whose first entry, at index 0, names the members. */
    ReplicatedLog(Book book, Set<NodeId> members) {
        this.book = book;
        begin(members);
    }

    /** All members have lost the log, and another one begins. */
    void beginAgain(Set<NodeId> members) {
        log.clear();
        changes.clear();
        positions.clear();
        written.clear();
        book.beginAgain();
        begin(members);
    }

    private void begin(Set<NodeId> members) {
        history++;
        leader = new Manifest(Life.GROUP);
        leader.addListener(new Recorder());
        changes.add(new Change(List.of(), List.of(), new TreeMap<>()));
        setMembers(members);
    }

    private final class Recorder implements ManifestListener {
        @Override
        public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
            puts.forEach(put -> book.registered(put.path(), put.contentLsn(), put.sha256()));
            changes.add(new Change(puts, deletes, with(puts, deletes)));
            positions.put(at, lastPosition());
        }

        @Override
        public void attributesChanged(FileEntry entry) {
            changes.add(new Change(List.of(), List.of(), with(List.of(entry), List.of())));
        }

        private SortedMap<FilePath, FileEntry> with(List<FileEntry> puts, List<FileEntry> deletes) {
            SortedMap<FilePath, FileEntry> entries =
                    new TreeMap<>(changeAt(lastPosition()).entries());
            deletes.forEach(deleted -> entries.remove(deleted.path()));
            for (FileEntry put : puts) {
                entries.put(put.path(), put);
                written.put(put.lsn(), put);
            }
            return entries;
        }

        @Override
        public void replaced() {
            throw new IllegalStateException("The leader loads no snapshot");
        }
    }

    /** Commits an entry of a writer, and returns the leader's reply. */
    ByteString append(ByteString bytes) {
        ApplyOutcome.Applied outcome = (ApplyOutcome.Applied) leader.apply(log.size(), bytes);
        log.add(new LogEntry(bytes, head().members(), lastPosition()));
        return outcome.reply();
    }

    void setMembers(Set<NodeId> members) {
        leader.advanceTo(log.size());
        log.add(new LogEntry(null, new TreeSet<>(members), lastPosition()));
    }

    /** Passes the entry at {@code index} to a node's manifest. */
    void apply(long index, Manifest manifest) {
        ByteString bytes = log.get((int) index).bytes();
        if (bytes == null) {
            manifest.advanceTo(index);
        } else {
            var _ = manifest.apply(index, bytes);
        }
    }

    boolean setsMembers(long index) {
        return log.get((int) index).bytes() == null;
    }

    Manifest leader() {
        return leader;
    }

    /** Counts from 1, and grows when the log is lost. */
    int history() {
        return history;
    }

    long lastIndex() {
        return log.size() - 1L;
    }

    State stateAt(long index) {
        LogEntry entry = log.get((int) index);
        return new State(changeAt(entry.position()).entries(), entry.members());
    }

    State head() {
        return stateAt(lastIndex());
    }

    int lastPosition() {
        return changes.size() - 1;
    }

    /** The position of the last change up to the log entry at {@code index}. */
    int positionOf(long index) {
        return log.get((int) index).position();
    }

    /** The position of the change that a {@link ManifestListener} gets with {@code at}. */
    int positionOf(Lsn at) {
        return Objects.requireNonNull(positions.get(at));
    }

    Change changeAt(long position) {
        return changes.get((int) position);
    }

    /** The entry that the operation {@code at} has written, or null. */
    @Nullable
    FileEntry written(Lsn at) {
        return written.get(at);
    }
}
