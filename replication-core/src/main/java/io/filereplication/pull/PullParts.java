package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.PullStore;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.time.InstantSource;

/** The objects that most classes of one puller use. All are thread-safe. */
record PullParts(
        PullerConfig config,
        ManifestView manifest,
        PullStore files,
        PullerPeers peers,
        Scheduler scheduler,
        InstantSource wallClock,
        NodeLog log,
        Owner owner,
        Jitter jitter,
        Counters counters,
        Selection selection,
        PendingChanges changes,
        Pins pins,
        RequestedFiles requested,
        LocalWaiters waiters) {
    long nanoTime() {
        return scheduler.nanoTime();
    }

    /** Returns true if the manifest has exactly this version. */
    boolean isRegistered(FileEntry entry) {
        FileEntry registered = manifest.get(entry.path());
        return registered != null && registered.version().equals(entry.version());
    }

    /**
     * Returns true if the journal lists this registered version although the filter excludes it. Such a copy may be the
     * last one, so it is verified like a wanted file, but it is never fetched again.
     */
    boolean hasExcludedCopy(FileEntry entry) {
        PublishedFile copy = files.published(entry.path());
        FileEntry registered = copy != null && copy.entry().hasContentOf(entry) ? manifest.get(entry.path()) : null;
        return registered != null && registered.version().equals(entry.version()) && !selection.wants(registered);
    }

    /**
     * Checks the pending change and the waiters of {@code path} again after a switch. A file does not count as
     * published during a switch of its path, and if the switch leaves the file in place, no other event wakes those who
     * started to wait meanwhile.
     */
    void afterSwitch(FilePath path) {
        changes.check(path);
        wakeWaiters(path);
    }

    /** Completes the waiters of {@code path} if its registered version is published. */
    void wakeWaiters(FilePath path) {
        FileEntry registered = manifest.get(path);
        if (registered != null && files.isPublished(registered)) {
            waiters.arrived(registered);
        }
    }

    /**
     * Returns true while the manifest applies a change of several paths, during which the store removes no single file.
     * The owner then polls, because no listener is called at the end of a log entry.
     */
    boolean waitsForManifest() {
        boolean isMidChange = manifest.isMidChange();
        if (isMidChange) {
            owner.wakeSoon();
        }
        return isMidChange;
    }

    /** Like {@link #waitsForManifest()}, but false unless the change that is being applied has put {@code path}. */
    boolean waitsForManifest(FilePath path) {
        long applied = manifest.appliedIndex();
        FileEntry registered = manifest.get(path);
        return registered != null && registered.contentLsn().index() > applied && waitsForManifest();
    }

    /** The pause before a retry. It doubles with each step, and has jitter. */
    Duration backoff(int step) {
        return jitter.apply(new Backoff(config.initialBackoff(), config.maxBackoff()).pause(step));
    }
}
