package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.InvalidFilePathException;
import io.filereplication.StorageException;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.PullStore;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Hashes every published file again at long intervals and a limited rate. A damaged file is pulled again from peers,
 * also on its origin. Runs on one worker at a time, which hashes one file.
 *
 * <p>The start time and the progress of a scrub survive restarts, so a node that restarts every day still scrubs all
 * its files. The very first scrub begins at a random moment within a seventh of the interval.
 *
 * <p>After each start, the files whose checksums are lost are hashed first, so that their readers need not wait.
 */
final class Scrub {
    private static final Logger LOG = LoggerFactory.getLogger(Scrub.class);
    private static final int FIRST_WITHIN = 7;
    /** After a restart, an interrupted scrub continues within this fraction of the interval: ten minutes for a week. */
    private static final int RESUMED_WITHIN = 1_000;

    private static final int PAGE_FILES = 1_000;

    private static final Duration SAVE_EVERY = Duration.ofMinutes(1);

    private final PullerConfig config;
    private final PullStore files;
    private final InstantSource wallClock;
    private final NodeLog log;
    private final Counters counters;
    private final Jitter jitter;
    private final Owner owner;
    private final PullParts parts;
    private final Pulls pulls;
    private final RemovalQueue removals;

    // Each step starts the next one, so one worker at a time uses these fields.
    private boolean planned;
    private boolean running;
    private long begunMillis;
    private @Nullable FilePath cursor;
    private long savedNanos;

    Scrub(PullParts parts, Pulls pulls, RemovalQueue removals) {
        this.parts = parts;
        this.config = parts.config();
        this.files = parts.files();
        this.wallClock = parts.wallClock();
        this.log = parts.log();
        this.counters = parts.counters();
        this.jitter = parts.jitter();
        this.owner = parts.owner();
        this.pulls = pulls;
        this.removals = removals;
    }

    void start() {
        owner.work(() -> {
            buildChecksums();
            step();
        });
    }

    private void buildChecksums() throws InterruptedException {
        List<PublishedFile> page = files.page(null, PAGE_FILES);
        for (; !page.isEmpty(); page = files.page(page.getLast().path(), PAGE_FILES)) {
            for (PublishedFile file : page) {
                try {
                    files.buildChecksums(file.entry(), config.scrubBytesPerSecond());
                } catch (StorageException | RuntimeException e) {
                    if (owner.isClosed()) {
                        throw new InterruptedException("The puller was closed");
                    }
                    log.failure(LOG, "cannot build the checksums of {}; its next read tries again", file.path(), e);
                }
            }
        }
    }

    private void stepSoon() {
        owner.work(this::step);
    }

    private void stepAfter(Duration pause) {
        owner.post(() -> owner.after(pause, this::stepSoon));
    }

    /** Schedules the next scrub, or the rest of a scrub that a restart interrupted. */
    private void plan() {
        planned = true;
        Duration interval = config.scrubInterval();
        Progress last = Progress.parse(files.scrub());
        if (last == null) {
            // Store a backdated start time. Otherwise a process that restarts often would never begin a scrub.
            Duration first = jitter.apply(interval.dividedBy(FIRST_WITHIN));
            begunMillis = wallClock.millis() - interval.minus(first).toMillis();
            save();
            stepAfter(first);
            return;
        }
        begunMillis = last.begunMillis();
        cursor = last.cursor();
        running = !last.finished();
        Duration soonest = jitter.apply(interval.dividedBy(RESUMED_WITHIN));
        // If the clock was set back, the next scrub must still begin within the interval.
        Duration passed = Duration.ofMillis(Math.max(0, wallClock.millis() - begunMillis));
        Duration left = jitter.apply(interval).minus(passed);
        stepAfter(running || left.compareTo(soonest) < 0 ? soonest : left);
    }

    private void step() throws InterruptedException {
        try {
            if (planned) {
                scrubOne();
            } else {
                plan();
            }
        } catch (RuntimeException e) {
            log.error(LOG, "a scrub failed unexpectedly; it will continue later", e);
            stepAfter(jitter.apply(config.scrubInterval().dividedBy(RESUMED_WITHIN)));
        }
    }

    private void scrubOne() throws InterruptedException {
        if (!running) {
            running = true;
            begunMillis = wallClock.millis();
            cursor = null;
            save();
        }
        List<PublishedFile> page = files.page(cursor, 1);
        if (page.isEmpty()) {
            running = false;
            save();
            stepAfter(jitter.apply(config.scrubInterval()));
            return;
        }
        PublishedFile file = page.get(0);
        FilePath path = file.path();
        FileEntry entry = parts.manifest().get(path);
        if (entry != null && entry.hasContentOf(file.entry())) {
            try {
                scrub(entry);
            } catch (StorageException e) {
                counters.storageFailure(LOG, "cannot scrub {}; the next scrub tries again", entry.version(), e);
            }
        }
        cursor = path;
        if (parts.nanoTime() - savedNanos >= SAVE_EVERY.toNanos()) {
            save();
        }
        stepSoon();
    }

    /** Stores the progress. Files that were scrubbed after the last call are scrubbed again after a restart. */
    private void save() {
        savedNanos = parts.nanoTime();
        try {
            files.recordScrub(new Progress(begunMillis, !running, cursor).text());
        } catch (StorageException e) {
            counters.storageFailure(LOG, "cannot save the progress of the scrub", e);
        }
    }

    private void scrub(FileEntry entry) throws StorageException, InterruptedException {
        if (!isIntact(entry) && isCurrent(entry)) {
            boolean wanted = parts.selection().wants(entry);
            log.failure(
                    LOG,
                    "{} was changed, damaged or deleted on this disk: {}",
                    entry.version(),
                    wanted ? "this node fetches it again" : "this node's filter excludes the file, so it is removed");
            files.doubt(entry.path(), entry.sha256());
            if (!wanted) {
                owner.post(() -> removals.add(entry.path()));
            } else {
                owner.post(() -> pulls.offer(entry, Occasion.DAMAGE));
            }
        }
    }

    /** Returns false if a change has deleted or replaced the file, which can happen while the scrub reads it. */
    private boolean isCurrent(FileEntry entry) {
        PublishedFile published = files.published(entry.path());
        FileEntry registered = parts.manifest().get(entry.path());
        return published != null
                && published.entry().hasContentOf(entry)
                && registered != null
                && registered.hasContentOf(entry);
    }

    /**
     * Returns true if the file is as it was published. An unreadable file counts as damaged, unless this thread was
     * interrupted.
     */
    private boolean isIntact(FileEntry entry) throws StorageException, InterruptedException {
        try {
            return files.verify(entry, config.scrubBytesPerSecond()) == PullStore.Presence.HERE;
        } catch (StorageException e) {
            if (Thread.currentThread().isInterrupted()) {
                throw e;
            }
            counters.storageFailure(LOG, "cannot read {}", entry.version(), e);
            return false;
        }
    }

    /**
     * The progress of the last scrub. The text form has one of three formats. The number is the start time in
     * milliseconds since the epoch.
     *
     * <pre>
     *   1700000000000 begun
     *   1700000000000 after some/path
     *   1700000000000 finished
     * </pre>
     *
     * @param cursor the last file that was scrubbed; null before the first file, and when the scrub is finished
     */
    record Progress(
            long begunMillis, boolean finished, @Nullable FilePath cursor) {
        private static final String FINISHED = "finished";
        private static final String BEGUN = "begun";
        private static final String AFTER = "after ";

        String text() {
            FilePath last = cursor;
            return begunMillis + " " + (finished ? FINISHED : last == null ? BEGUN : AFTER + last.value());
        }

        /**
         * Returns null if there is no text or this build does not understand it. Then the node behaves as if it had
         * never been scrubbed.
         */
        static @Nullable Progress parse(@Nullable String text) {
            int space = text == null ? -1 : text.indexOf(' ');
            if (text == null || space < 0) {
                return null;
            }
            String rest = text.substring(space + 1);
            try {
                long begun = Long.parseLong(text.substring(0, space));
                if (rest.startsWith(AFTER)) {
                    return new Progress(begun, false, FilePath.of(rest.substring(AFTER.length())));
                }
                boolean known = rest.equals(FINISHED) || rest.equals(BEGUN);
                return known ? new Progress(begun, rest.equals(FINISHED), null) : null;
            } catch (NumberFormatException | InvalidFilePathException e) {
                return null;
            }
        }
    }
}
