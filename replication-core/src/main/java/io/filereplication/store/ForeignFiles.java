package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.disk.FileStamp;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Remembers what the journal does not know about the files at registered paths. For files that this node did not
 * publish, it caches the digests. It also notes this node's own files that are gone or were replaced, failed fsyncs,
 * and running registrations. In memory and bounded; an evicted file is hashed again. Thread-safe; no I/O.
 */
final class ForeignFiles {
    private static final int MAX_FILES = 100_000;

    private record Content(FileStamp stamp, @Nullable Sha256 sha256) {}

    private record Sighting(FileStamp replaced, long inode, long nanos) {}

    private final Map<FilePath, Content> contents = bounded();
    /**
     * Files whose fsync failed. They still read correctly, but the disk may not have their bytes. Only a new copy can
     * be trusted.
     */
    private final Map<FilePath, FileStamp> failedSyncs = bounded();

    /**
     * For each path, when a repair first saw that another program had replaced the published file. Cleared when the new
     * file's registration starts.
     */
    private final Map<FilePath, Sighting> sightings = bounded();

    /** The stamps of published files that the last look-up has not found at their paths. */
    private final Map<FilePath, FileStamp> gone = bounded();

    /** The number of running in-place registrations for each path. The limit of concurrent puts bounds this map. */
    private final Map<FilePath, Integer> registrations = new HashMap<>();

    private static <T> Map<FilePath, T> bounded() {
        return new LinkedHashMap<>() {
            private static final long serialVersionUID = 1L;

            @Override
            protected boolean removeEldestEntry(Map.Entry<FilePath, T> eldest) {
                return size() > MAX_FILES;
            }
        };
    }

    /** Remembers the content of the file with this stamp. {@code sha256} is null if the file was unreadable. */
    synchronized void add(FilePath path, FileStamp stamp, @Nullable Sha256 sha256) {
        contents.put(path, new Content(stamp, sha256));
    }

    synchronized void forget(FilePath path) {
        contents.remove(path);
    }

    /** Returns true if the file with this stamp is known to have a digest other than {@code sha256}. */
    synchronized boolean isOther(FilePath path, Sha256 sha256, FileStamp stamp) {
        Content known = contents.get(path);
        Sha256 found = known != null && known.stamp().equals(stamp) ? known.sha256() : null;
        return found != null && !found.equals(sha256);
    }

    /** Returns true if the file with this stamp could not be read for hashing. The disk may recover. */
    synchronized boolean isUnreadable(FilePath path, FileStamp stamp) {
        Content known = contents.get(path);
        return known != null && known.stamp().equals(stamp) && known.sha256() == null;
    }

    /** Returns the stamp of the file that already has this content at its path, or null. */
    synchronized @Nullable FileStamp stampOf(FileEntry entry) {
        Content known = contents.isEmpty() ? null : contents.get(entry.path());
        return known != null && entry.sha256().equals(known.sha256()) ? known.stamp() : null;
    }

    /**
     * Returns the time since this inode was first seen in place of the published file {@code replaced}. Appending to
     * the file does not reset the time. A repair of the path does, even if the next file reuses the inode number.
     */
    synchronized Duration knownFor(FilePath path, FileStamp replaced, long inode, long nowNanos) {
        Sighting first = sightings.get(path);
        if (first == null || first.inode() != inode || !first.replaced().equals(replaced)) {
            first = new Sighting(replaced, inode, nowNanos);
            sightings.put(path, first);
        }
        return Duration.ofNanos(nowNanos - first.nanos());
    }

    synchronized void registrationBegun(FilePath path) {
        sightings.remove(path); // a later file at this path may reuse the inode number
        registrations.merge(path, 1, Integer::sum);
    }

    synchronized void registrationEnded(FilePath path) {
        registrations.computeIfPresent(path, (same, count) -> count == 1 ? null : count - 1);
    }

    synchronized boolean isBeingRegistered(FilePath path) {
        return registrations.containsKey(path);
    }

    synchronized void setGone(PublishedFile file, boolean isGone) {
        gone.compute(file.path(), (path, before) -> isGone ? file.stamp() : null);
    }

    synchronized boolean isGone(PublishedFile file) {
        return file.stamp().equals(gone.get(file.path()));
    }

    synchronized void syncFailed(FilePath path, FileStamp stamp) {
        failedSyncs.put(path, stamp);
    }

    synchronized boolean hasFailedSync(FilePath path, FileStamp stamp) {
        return stamp.equals(failedSyncs.get(path));
    }
}
