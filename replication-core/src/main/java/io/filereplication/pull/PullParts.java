package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.log.NodeLog;
import io.filereplication.store.LocalFiles;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.time.InstantSource;

/** The objects that most classes of one puller use. All are thread-safe. */
record PullParts(
        PullerConfig config,
        ManifestView manifest,
        LocalFiles files,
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
     * A file does not count as published while a switch examines its path. If the switch then leaves the file there, no other event tells
     * those who have asked meanwhile.
     */
    void afterSwitch(FilePath path) {
        changes.check(path);
        FileEntry registered = manifest.get(path);
        if (registered != null && files.isPublished(registered)) {
            waiters.arrived(registered);
        }
    }

    /** The pause before a retry. It doubles with each step, and has jitter. */
    Duration backoff(int step) {
        return jitter.apply(new Backoff(config.initialBackoff(), config.maxBackoff()).pause(step));
    }
}
