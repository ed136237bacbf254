package io.filereplication.manifest;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import java.util.AbstractMap;
import java.util.AbstractSet;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.Set;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/**
 * The entries of a snapshot in path order, in a form from which a skip list is built in one pass. A million single
 * insertions would take several times as long.
 *
 * <p>Not thread-safe. Does not support views of a part, because building the list does not need them.
 */
@SuppressWarnings("JdkObsolete") // A skip list is built from a SortedMap.
final class SortedEntries extends AbstractMap<FilePath, FileEntry> implements SortedMap<FilePath, FileEntry> {
    private final List<FileEntry> entries = new ArrayList<>();
    private long bytes;

    /** Adds an entry. Returns false if its path does not come after all others. */
    boolean add(FileEntry entry) {
        if (!entries.isEmpty() && lastKey().compareTo(entry.path()) >= 0) {
            return false;
        }
        bytes += entry.sizeBytes();
        return entries.add(entry);
    }

    /** The total size of the files. */
    long bytes() {
        return bytes;
    }

    @Override
    public Set<Map.Entry<FilePath, FileEntry>> entrySet() {
        return new AbstractSet<>() {
            @Override
            public Iterator<Map.Entry<FilePath, FileEntry>> iterator() {
                return entries.stream()
                        .map(entry -> Map.entry(entry.path(), entry))
                        .iterator();
            }

            @Override
            public int size() {
                return entries.size();
            }
        };
    }

    /** Returns null: natural order. */
    @Override
    public @Nullable Comparator<? super FilePath> comparator() {
        return null;
    }

    @Override
    public FilePath firstKey() {
        return at(0);
    }

    @Override
    public FilePath lastKey() {
        return at(entries.size() - 1);
    }

    private FilePath at(int place) {
        if (entries.isEmpty()) {
            throw new NoSuchElementException("No entries");
        }
        return entries.get(place).path();
    }

    @Override
    public SortedMap<FilePath, FileEntry> subMap(FilePath from, FilePath to) {
        throw new UnsupportedOperationException();
    }

    @Override
    public SortedMap<FilePath, FileEntry> headMap(FilePath to) {
        throw new UnsupportedOperationException();
    }

    @Override
    public SortedMap<FilePath, FileEntry> tailMap(FilePath from) {
        throw new UnsupportedOperationException();
    }
}
