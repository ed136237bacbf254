package io.filereplication.trash;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Names;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The summary of one directory of the {@link Trash}. It is all that the heap knows of the directory's files, and rules
 * out most lookups without I/O. Immutable.
 */
final class TrashBatch {
    static final String LIST = "list";

    private static final Pattern NAME = Pattern.compile("[1-9][0-9]{0,16}");
    /** With these values, about 3 % of the lookups for other files need a stat. */
    private static final int BITS_PER_FILE = 8;

    private static final int PROBES = 3;

    final long number;
    final int files;
    final long bytes;
    /** See {@link TrashLimits#countedBytes}. */
    final long countedBytes;
    /** The earliest time at which one of the files lost its path. */
    final Instant oldest;

    final FilePath first;
    private final FilePath last;
    private final long minCreatedMillis;
    final long maxCreatedMillis;
    /** Sorted hashes of the names of the files above 1 MiB. */
    private final int[] large;
    /**
     * A Bloom filter of the names. Members request new files from each other before they are here, and without a
     * creation time.
     */
    private final BitSet names;

    /** {@code present} is in path order, and not empty. */
    TrashBatch(long number, List<DeletedFile> present) {
        List<FileEntry> entries = present.stream().map(DeletedFile::entry).toList();
        LongSummaryStatistics created = entries.stream()
                .mapToLong(entry -> entry.createdAt().toEpochMilli())
                .summaryStatistics();
        this.number = number;
        this.files = entries.size();
        this.bytes = entries.stream().mapToLong(FileEntry::sizeBytes).sum();
        this.countedBytes = entries.stream()
                .mapToLong(entry -> TrashLimits.countedBytes(entry.sizeBytes()))
                .sum();
        this.oldest =
                present.stream().map(DeletedFile::at).min(Instant::compareTo).orElseThrow();
        this.first = entries.get(0).path();
        this.last = entries.get(files - 1).path();
        this.minCreatedMillis = created.getMin();
        this.maxCreatedMillis = created.getMax();
        this.large = entries.stream()
                .filter(entry -> isLarge(entry.sizeBytes()))
                .mapToInt(entry -> Names.of(entry).hashCode())
                .sorted()
                .toArray();
        this.names = new BitSet(files * BITS_PER_FILE);
        for (FileEntry entry : entries) {
            for (int probe = 0; probe < PROBES; probe++) {
                names.set(bit(Names.of(entry), probe));
            }
        }
    }

    static boolean isLarge(long sizeBytes) {
        return sizeBytes > PrefixDigests.CHUNK_BYTES;
    }

    private int bit(String name, int probe) {
        long mixed = (name.hashCode() + ((long) probe << Integer.SIZE)) * 0x9E3779B97F4A7C15L;
        mixed = (mixed ^ (mixed >>> Integer.SIZE)) * 0x9E3779B97F4A7C15L;
        return (int) ((mixed >>> Integer.SIZE) % names.size());
    }

    /** The numbers of all directories on the disk, in order. */
    static List<Long> numbers(Disk disk) throws StorageException {
        return disk.list(Names.TRASH).stream()
                .filter(NAME.asMatchPredicate())
                .map(Long::valueOf)
                .sorted()
                .toList();
    }

    static String directory(long number) {
        return Names.TRASH + "/" + number;
    }

    static String place(long number, String name) {
        return directory(number) + "/" + name;
    }

    /** Reads the entries of the files that a directory still has, in path order. */
    static List<DeletedFile> read(Disk disk, long number) throws StorageException {
        Set<String> names = Set.copyOf(disk.list(directory(number)));
        if (names.equals(Set.of(LIST))) {
            return List.of(); // a crash may have left this list incomplete
        }
        return new TrashList(disk, place(number, LIST), 0)
                .rest().stream()
                        .filter(file -> names.contains(Names.of(file.entry())))
                        .toList();
    }

    /**
     * Returns false if the directory does not have this content of this path.
     *
     * @param createdAt if not null, a small file counts only with about this creation time. New files then cost no I/O
     */
    boolean mayHave(FilePath path, String name, long sizeBytes, @Nullable Instant createdAt) {
        if (isLarge(sizeBytes)) {
            return Arrays.binarySearch(large, name.hashCode()) >= 0;
        }
        boolean mayHave = createdAt == null
                || (createdAt.toEpochMilli() >= minCreatedMillis && createdAt.toEpochMilli() <= maxCreatedMillis);
        for (int probe = 0; mayHave && probe < PROBES; probe++) {
            mayHave = names.get(bit(name, probe));
        }
        return mayHave && first.compareTo(path) <= 0 && path.compareTo(last) <= 0;
    }

    /** Returns false if no path of the directory begins with {@code prefix}. */
    boolean mayHave(String prefix) {
        return compare(first, prefix) <= 0 && compare(last, prefix) >= 0;
    }

    /**
     * Negative if the path comes before all paths with the prefix, 0 if it has the prefix, positive if it comes after
     * them.
     */
    static int compare(FilePath path, String prefix) {
        return path.startsWith(prefix)
                ? 0
                : Arrays.compareUnsigned(path.toUtf8(), prefix.getBytes(StandardCharsets.UTF_8));
    }
}
