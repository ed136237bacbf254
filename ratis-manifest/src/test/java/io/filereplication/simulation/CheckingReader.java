package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.pull.PullProbe;
import io.filereplication.pull.Puller;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * Somebody who reads a node's files between any two switches: each change is there as a whole or not at all, and no
 * path goes back to an older version. After a start or an installed snapshot everything that the node has missed is one
 * change.
 */
final class CheckingReader {
    private final World world;
    private final Map<SimulatedNode, Reader> readers = new HashMap<>();

    CheckingReader(World world) {
        this.world = world;
    }

    private static final class Reader {
        /** Later changes must be seen as a whole; -1 while files may appear as they come. */
        long since = -1;
        /** When the node last began to compare its files with the manifest. */
        long comparedAt;
        /** A switch that began before then is still under way. */
        boolean isSwitching;
        /** The manifest then was that of this position in the log. */
        long comparedPosition;
        /** Then these paths showed bytes that the manifest did not have. Null is no file. They change in one step. */
        final Map<FilePath, byte @Nullable []> before = new TreeMap<>();
        /** How often the disk had failed at the last look. */
        long storageFaults;
        /** The first positions that explain what the paths showed at the last look. */
        Map<FilePath, Long> shown = new TreeMap<>();
    }

    private Reader reader(SimulatedNode node) {
        return readers.computeIfAbsent(node, one -> new Reader());
    }

    /** The node is about to compare its files with the manifest. If it has none, they appear as they come. */
    void compares(SimulatedNode node) {
        Reader reader = reader(node);
        Life life = node.life();
        VirtualLock switching = life == null ? null : life.switching();
        reader.comparedAt = world.kernel().now();
        reader.since = -1;
        reader.before.clear();
        reader.isSwitching = switching != null && switching.isHeld();
        if (!reader.isSwitching) {
            remember(node, reader);
        }
    }

    @SuppressWarnings("ReferenceEquality") // The book has one array for each content.
    private void remember(SimulatedNode node, Reader reader) {
        Life life = node.life();
        if (life != null && life.knowsPublishedFiles()) {
            reader.comparedPosition = life.apply().heard();
            Set<FilePath> all = new TreeSet<>(node.disk().publishedPaths());
            all.addAll(life.apply().entries().keySet());
            for (FilePath path : all) {
                byte[] shown = world.checks().shown(node, path);
                if (isSeen(node, path) && shown != registered(path, life.apply().heard())) {
                    reader.before.put(path, shown);
                }
            }
        }
    }

    private byte @Nullable [] registered(FilePath path, long position) {
        FileEntry entry = world.log().changeAt(position).entries().get(path);
        return entry == null ? null : world.book().contentOf(path, entry.contentLsn());
    }

    /**
     * True if the node still shows all files of before. If it shows new ones, the others must be right, too: the log
     * may have given a path again what it had before, and may have gone on since the switch.
     */
    @SuppressWarnings("ReferenceEquality") // The book has one array for each content.
    private boolean isBefore(SimulatedNode node, Reader reader, long applied) {
        List<FilePath> old = new ArrayList<>();
        List<FilePath> changed = new ArrayList<>();
        reader.before.forEach((path, bytes) -> (world.checks().shown(node, path) == bytes ? old : changed).add(path));
        boolean isRight = LongStream.rangeClosed(reader.comparedPosition, applied)
                .anyMatch(at -> old.stream().allMatch(path -> registered(path, at) == reader.before.get(path)));
        if (!isRight && !changed.isEmpty()) {
            world.checks()
                    .violated(
                            node,
                            "a reader sees a part of a change: after a start " + changed + " are new and " + old
                                    + " are not");
        }
        return changed.isEmpty();
    }

    void observe(SimulatedNode node) {
        Reader reader = reader(node);
        Life life = node.life();
        Puller puller = life == null ? null : life.puller();
        if (life == null || puller == null || !puller.isPulling()) {
            return;
        }
        if (reader.isSwitching) {
            reader.isSwitching = false;
            remember(node, reader);
        }
        boolean hasFailed = node.storageFaults() > reader.storageFaults;
        boolean isReady = puller.showsWholeChanges();
        boolean isLate =
                !isReady && world.kernel().now() - reader.comparedAt >= PullProbe.CATCH_UP_CHANGE_TIMEOUT.toNanos();
        boolean removesNothing = puller.problem().isPresent();
        world.counts().applied(Check.CHANGE_APPEARS_AT_ONCE);
        if (world.counts().excuses(Excuse.DISK_WAS_FULL, node.wasFull())
                || world.counts().excuses(Excuse.DISK_FAILED, hasFailed)
                || world.counts().excuses(Excuse.CATCH_UP_TIMED_OUT, isLate)
                || world.counts().excuses(Excuse.PULLER_HAS_PROBLEM, removesNothing)) {
            reader.since = -1;
            reader.before.clear();
            reader.storageFaults = node.storageFaults();
            return;
        }
        long applied = life.apply().heard();
        reader.before.keySet().removeIf(path -> !isSeen(node, path)); // somebody took the file away during the switch
        if (!reader.before.isEmpty()) {
            if (isBefore(node, reader, applied)) {
                return;
            }
            reader.before.clear();
            reader.since = -1;
        } else if (world.counts().excuses(Excuse.NO_OLD_FILES_TO_SHOW, reader.since < 0 && !isReady)) {
            return;
        }
        if (reader.since < 0) {
            reader.since = applied;
            reader.shown = new TreeMap<>();
        }
        Map<FilePath, Long> shown = explain(node, reader, applied);
        if (!shown.containsValue(Long.MAX_VALUE)) {
            reader.shown = shown;
        } else {
            List<FilePath> half = new ArrayList<>(shown.keySet());
            half.removeIf(path -> shown.get(path) < Long.MAX_VALUE);
            world.checks().violated(node, "a reader sees a part of a change: " + half + " is not as the others are");
        }
    }

    private Map<FilePath, Long> explain(SimulatedNode node, Reader reader, long applied) {
        Map<FilePath, Long> shown = new TreeMap<>();
        List<List<FilePath>> changes = new ArrayList<>();
        for (long at = reader.since + 1; at <= applied; at++) {
            List<FilePath> paths = world.log().changeAt(at).paths().stream()
                    .filter(path -> isSeen(node, path))
                    .toList();
            changes.add(paths);
            for (FilePath path : paths) {
                shown.computeIfAbsent(path, known -> forward(node, path, reader.shown.getOrDefault(path, 0L), applied));
            }
        }
        boolean moved = true;
        while (moved) {
            moved = false;
            for (int i = 0; i < changes.size(); i++) {
                long at = reader.since + 1 + i;
                if (changes.get(i).stream().anyMatch(path -> shown.getOrDefault(path, 0L) >= at)) {
                    for (FilePath path : changes.get(i)) {
                        if (shown.getOrDefault(path, 0L) < at) {
                            shown.put(path, forward(node, path, at, applied));
                            moved = true;
                        }
                    }
                }
            }
        }
        return shown;
    }

    /**
     * Not if the disturbance or the application has had its hands on the file, or if the file is older than the log.
     */
    private boolean isSeen(SimulatedNode node, FilePath path) {
        byte[] shown = world.checks().shown(node, path);
        boolean isOlder = shown != null && world.book().isFormer(path, shown);
        return !isOlder
                && node.wants(path)
                && !node.injured().contains(path)
                && !node.unrecorded().contains(path)
                && !path.value().startsWith("in-place/");
    }

    /** The first position, not before {@code least}, after which the manifest had what the path shows. */
    @SuppressWarnings("ReferenceEquality") // The book has one array for each content.
    private long forward(SimulatedNode node, FilePath path, long least, long applied) {
        byte @Nullable [] bytes = world.checks().shown(node, path);
        for (long at = least; at <= applied; at++) {
            if (bytes == registered(path, at)) {
                return at;
            }
        }
        return Long.MAX_VALUE;
    }
}
