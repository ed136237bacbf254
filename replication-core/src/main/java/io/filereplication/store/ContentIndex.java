package io.filereplication.store;

import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import java.util.Comparator;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * An index from a SHA-256, and from a size, to the published paths with such a file. It covers only files above 1 MiB,
 * and takes about 120 bytes of heap for each. A key has only 32 bits of the digest, so the caller compares each result
 * with the {@link Journal}. Thread-safe; no I/O.
 */
final class ContentIndex {
    /**
     * Placeholder for the inode of a file that may have been changed or replaced, so that its real inode is unknown.
     */
    private static final long DOUBTED = -1;

    /** An index key. {@code path} is null in the keys that serve as bounds of a range query. */
    private record Key(int content, long inode, @Nullable FilePath path) {
        static Key of(PublishedFile file) {
            return new Key(
                    file.entry().sha256().hashCode(),
                    file.isDoubted() ? DOUBTED : file.stamp().inode(),
                    file.path());
        }
    }

    private final NavigableSet<Key> keys = new ConcurrentSkipListSet<>(Comparator.comparingInt(Key::content)
            .thenComparingLong(Key::inode)
            .thenComparing(Key::path, Comparator.nullsFirst(Comparator.naturalOrder())));

    /** A key of the index by size. {@code path} is null in the bounds of a range query. */
    private record SizeKey(long sizeBytes, @Nullable FilePath path) {}

    private final NavigableSet<SizeKey> sizes = new ConcurrentSkipListSet<>(Comparator.comparingLong(SizeKey::sizeBytes)
            .thenComparing(SizeKey::path, Comparator.nullsFirst(Comparator.naturalOrder())));

    /** Returns true if files of this size are indexed. Fetching a smaller file is as fast as reusing a local copy. */
    static boolean covers(long sizeBytes) {
        return sizeBytes > PrefixDigests.CHUNK_BYTES;
    }

    /** Records that a path has {@code after} in place of {@code before}. */
    void replace(@Nullable PublishedFile before, @Nullable PublishedFile after) {
        if (before != null && covers(before.entry().sizeBytes())) {
            keys.remove(Key.of(before));
            sizes.remove(new SizeKey(before.entry().sizeBytes(), before.path()));
        }
        if (after != null && covers(after.entry().sizeBytes())) {
            keys.add(Key.of(after));
            sizes.add(new SizeKey(after.entry().sizeBytes(), after.path()));
        }
    }

    void clear() {
        keys.clear();
        sizes.clear();
    }

    Stream<FilePath> withSize(long sizeBytes) {
        return sizes.tailSet(new SizeKey(sizeBytes, null)).stream()
                .takeWhile(key -> key.sizeBytes() == sizeBytes)
                .map(key -> Objects.requireNonNull(key.path()));
    }

    /** Returns the paths with this content, except those whose file must be hashed again before use. */
    Stream<FilePath> trusted(Sha256 content) {
        return between(content, 0, Long.MAX_VALUE);
    }

    /** Returns the paths with this content whose inode either is {@code inode} or is unknown. */
    Stream<FilePath> withInode(Sha256 content, long inode) {
        return Stream.concat(between(content, inode, inode + 1), between(content, DOUBTED, 0));
    }

    private Stream<FilePath> between(Sha256 content, long from, long to) {
        return keys.subSet(new Key(content.hashCode(), from, null), new Key(content.hashCode(), to, null)).stream()
                .map(key -> Objects.requireNonNull(key.path()));
    }
}
