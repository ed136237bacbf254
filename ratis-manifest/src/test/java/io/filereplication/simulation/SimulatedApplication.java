package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.pull.Puller;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The application in one life of a node. Its callbacks call back, as the API allows: a callback of {@link FileEvents}
 * may block and may call every method; a {@link ManifestListener} may call what returns at once.
 */
final class SimulatedApplication implements FileEvents {
    private static final long SECOND = 1_000_000_000L;
    private static final long LONGEST_CALLBACK = 30 * SECOND;

    private final Life life;
    private final SimulatedNode node;
    private final World world;
    private final Kernel kernel;
    private final Faults faults;
    /** A file that the application makes when it hears of others. */
    private final FilePath derived;
    /** The content of each path, as its last event reported it. */
    private final Map<FilePath, Optional<FileEntry>> heard = new TreeMap<>();

    SimulatedApplication(Life life) {
        this.life = life;
        this.node = life.node();
        this.world = node.world();
        this.kernel = world.kernel();
        this.faults = world.faults();
        this.derived = FilePath.of("derived/" + node.id());
    }

    /** The last event of a path that is not true; null if there is none. */
    @Nullable
    String misled() {
        for (Map.Entry<FilePath, Optional<FileEntry>> last : heard.entrySet()) {
            byte[] shown = world.checks().shown(node, last.getKey());
            byte[] told = last.getValue()
                    .map(entry -> world.book().contentOf(entry.sha256()))
                    .orElse(null);
            if (!Arrays.equals(shown, told)
                    && !Checks.isNobodys(node, life, last.getKey())
                    && !world.counts()
                            .excuses(
                                    Excuse.PLACED_OVER_UNWANTED_FILE,
                                    Checks.isPlacedOverUnwanted(node, life, last.getKey()))) {
                return "the last event of " + last.getKey() + " told of " + last.getValue();
            }
        }
        return null;
    }

    @Override
    public void onReadinessChanged(boolean ready) {
        kernel.note("ready", ready ? 1 : 0);
        world.checks().readinessMoved(life);
    }

    @Override
    public void onPublished(FileEntry entry) {
        kernel.note("published", entry.contentLsn().index());
        heard.put(entry.path(), Optional.of(entry));
        callBack(entry);
    }

    @Override
    public void onReplaced(FileEntry before, FileEntry entry) {
        onPublished(entry);
    }

    @Override
    public void onRemoved(FileEntry entry) {
        heard.put(entry.path(), Optional.empty());
        callBack(entry);
    }

    /** Hears each change of the manifest after {@code puller}, on the same thread. */
    ManifestListener after(ManifestListener puller) {
        return new ForwardingListener(puller) {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes, List<FileEntry> overwritten) {
                super.changed(at, puts, deletes, overwritten);
                Puller open = life.puller();
                if (open != null && !world.variant().hasCallers() && faults.happens(FaultKind.CALLED_BACK)) {
                    faults.felt(FaultKind.CALLED_BACK, node);
                    puts.forEach(entry -> callAtOnce(open, entry));
                    deletes.forEach(entry -> callAtOnce(open, entry));
                }
            }
        };
    }

    private void callBack(FileEntry entry) {
        Puller open = life.puller();
        if (open == null || world.variant().hasCallers() || !faults.happens(FaultKind.CALLED_BACK)) {
            return;
        }
        faults.felt(FaultKind.CALLED_BACK, node);
        try {
            switch (faults.below(12)) {
                case 0 -> close();
                case 1, 2 -> life.calls().put(derived, world.book().newContent(1 + faults.below(3_000)));
                case 3, 4 -> kernel.pause(faults.between(1, LONGEST_CALLBACK));
                case 5 -> {
                    life.drain(Duration.ofNanos(faults.between(1, LONGEST_CALLBACK)));
                    life.resume();
                }
                default -> callAtOnce(open, entry);
            }
        } catch (ProcessEndedError e) {
            kernel.trace()
                    .comment("a callback ended with its process"); // the node would log it as the application's error
        }
    }

    /**
     * Waits until the node is closed, which ends this callback with its process. Then somebody starts the node again.
     */
    private void close() {
        if (!node.isBusy()) {
            kernel.spawn(kernel.world(), "close", () -> {
                node.close(life);
                if (!node.isUp()) {
                    node.start();
                }
            });
            kernel.await(null, -1);
        }
    }

    /** Calls something that neither blocks nor does I/O. */
    private void callAtOnce(Puller open, FileEntry entry) {
        switch (faults.below(5)) {
            case 0 -> open.enqueue(entry);
            case 1 -> open.runCatchUp();
            case 2 -> open.topologyChanged();
            case 3 -> open.verifySoon(entry);
            default -> {
                life.pause();
                life.resume();
            }
        }
    }
}
