package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileStamp;
import org.jspecify.annotations.Nullable;

/** A file that this node has published: its entry, and its stamp at that time. Thread-safe. */
public final class PublishedFile {
    /** Not final, because {@link #share} replaces it with the manifest's equal instance to save heap. */
    private FileEntry entry;

    private final long modifiedNanos;
    /** The inode number, or its bitwise complement (a negative value) if the file may be corrupt. */
    private final long inode;

    PublishedFile(FileEntry entry, FileStamp stamp, boolean doubted) {
        this.entry = entry;
        this.modifiedNanos = stamp.modifiedNanos();
        this.inode = doubted ? ~stamp.inode() : stamp.inode();
    }

    /** The registered entry at the time of publishing, or of a later renewal or change of its attributes. */
    public FileEntry entry() {
        return entry;
    }

    public FilePath path() {
        return entry.path();
    }

    FileStamp stamp() {
        return new FileStamp(entry.sizeBytes(), modifiedNanos, isDoubted() ? ~inode : inode);
    }

    /** Returns true if the file must be hashed before it is used. */
    public boolean isDoubted() {
        return inode < 0;
    }

    PublishedFile doubted() {
        return new PublishedFile(entry, stamp(), true);
    }

    /** Returns true if {@code seen} is this file, unchanged. */
    boolean isStill(Disk.@Nullable Seen seen) {
        return seen != null && seen.isFile() && seen.stamp().equals(stamp());
    }

    /** Returns true if {@code seen} has this file's size and time, as a copy by {@code cp -a} does. */
    boolean mayBeCopiedTo(Disk.Seen seen) {
        return seen.isFile()
                && seen.stamp().sizeBytes() == entry.sizeBytes()
                && seen.stamp().modifiedNanos() == modifiedNanos;
    }

    /** Returns true if the file has the content of {@code other} and is not suspected of corruption. */
    boolean has(FileEntry other) {
        return !isDoubted() && entry.hasContentOf(other);
    }

    /**
     * Returns true if {@code other} is a later entry of this content. The journal does not store the version of an
     * attribute change, so after a restart any entry whose attributes were changed counts as later.
     */
    public boolean isOlderThan(FileEntry other) {
        return other.lsn().isAfter(entry.lsn()) && entry.hasContentOf(other);
    }

    /** Returns true if {@code other} is a later entry of this content, with other attributes or another time. */
    public boolean isOutdatedBy(FileEntry other) {
        return isOlderThan(other)
                && !(entry.attributes().equals(other.attributes())
                        && entry.createdAt().equals(other.createdAt()));
    }

    /** Replaces the entry with the manifest's instance if the two are equal, so that only one stays on the heap. */
    @SuppressWarnings("ReferenceEquality") // keeps one object instead of two equal ones
    void share(FileEntry registered) {
        if (entry != registered && entry.equals(registered)) {
            entry = registered;
        }
    }

    @Override
    public String toString() {
        return (isDoubted() ? "doubted " : "published ") + entry;
    }
}
