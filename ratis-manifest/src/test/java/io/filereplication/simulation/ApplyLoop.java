package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.ManifestSnapshot;
import io.filereplication.manifest.Session;
import io.filereplication.pull.Puller;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** Stands for Ratis on one node: applies the log to the real manifest at its own pace, and installs snapshots. */
final class ApplyLoop {
    private static final int INSTALL_BEHIND = 3;

    private final SimulatedNode node;
    private final SimulatedProcess process;
    private final UUID writer;
    private final World world;
    private final Kernel kernel;
    private final Faults faults;
    private final ReplicatedLog log;
    private final Manifest manifest;

    private ReplicatedLog.State shown;
    /** The position of the last change that the puller was notified of. */
    private int heard;

    private boolean stopped;
    private boolean logFailed;
    private boolean isWritingSnapshot;
    /** The index of the entry that opened this process's writer session; -1 until it is applied. */
    private long openedAt = -1;
    /** The applied index at the last installed snapshot, on which the checkers may rely. */
    private long lastInstall = -1;

    /** Begins at the node's last snapshot. {@code writer} identifies this process in the log. */
    ApplyLoop(SimulatedNode node, UUID writer) {
        this.node = node;
        this.process = node.process();
        this.writer = writer;
        this.world = node.world();
        this.kernel = world.kernel();
        this.faults = world.faults();
        this.log = world.log();
        this.manifest = new Manifest(Life.GROUP, kernel::now);
        for (long index = 0; index <= node.snapshotIndex(); index++) {
            log.apply(index, manifest);
        }
        this.shown = log.stateAt(node.snapshotIndex());
        this.heard = log.positionOf(node.snapshotIndex());
        world.promises().startedFromSnapshot(heard);
    }

    Manifest manifest() {
        return manifest;
    }

    /** The entries that the manifest shows, according to the log. */
    SortedMap<FilePath, FileEntry> entries() {
        return shown.entries();
    }

    Set<NodeId> members() {
        return shown.members();
    }

    int heard() {
        return heard;
    }

    boolean isOpen() {
        return openedAt >= 0;
    }

    /** A node that is caught up has the files up to this index. */
    long caughtUpTo() {
        return Math.max(openedAt, lastInstall);
    }

    void stop() {
        stopped = true;
        kernel.signal(log.grew);
    }

    /** The Raft log has failed: this process applies nothing more. */
    void failLog() {
        logFailed = true;
    }

    boolean hasFailedLog() {
        return logFailed;
    }

    /** Like a real snapshot, this one begins on the apply thread, and is written beside it. */
    private void takeSnapshot() {
        Life life = node.life();
        if (life == null || isWritingSnapshot) {
            return;
        }
        isWritingSnapshot = true;
        ManifestSnapshot snapshot = manifest.beginSnapshot();
        kernel.spawn(process, "snapshot", () -> {
            try (snapshot) {
                snapshot.writeTo(OutputStream.nullOutputStream());
                if (node.life() == life) {
                    node.snapshotTaken(snapshot.index());
                }
            } catch (CancellationException e) {
                kernel.trace().comment("no snapshot, because the store has closed");
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            } finally {
                isWritingSnapshot = false;
            }
        });
    }

    /** Returns {@code listener}, with a note of each change that it has heard. */
    ManifestListener watching(ManifestListener listener, Puller puller) {
        return new ForwardingListener(listener) {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes, List<FileEntry> overwritten) {
                if (puts.size() + deletes.size() > 1) {
                    scanEarly(puller);
                }
                if (!process.hasEnded()) {
                    int position = log.positionOf(at);
                    countFaults(position);
                    super.changed(at, puts, deletes, overwritten);
                    heard = position;
                }
            }

            @Override
            public void replaced() {
                installed();
                super.replaced();
            }
        };
    }

    /** Sometimes lets a scan see a change before the puller is notified. */
    private void scanEarly(Puller puller) {
        if (world.variant().scans() && faults.chance(20)) {
            puller.runCatchUp();
            try {
                kernel.pause(faults.between(1, 1_000_000_000L));
            } catch (ProcessEndedError e) {
                kernel.trace().comment("a listener ended with its process"); // the manifest would log an error
            }
        }
    }

    private void countFaults(int position) {
        ReplicatedLog.Change change = log.changeAt(position);
        for (FileEntry registered : change.registered()) {
            FaultKind kind = world.kindOf(registered.path(), position);
            if (kind != null) {
                faults.felt(kind, node);
            }
            if (!node.wants(registered)) {
                faults.felt(FaultKind.NOT_WANTED, node);
            }
        }
        change.deleted().forEach(deleted -> faults.felt(FaultKind.DELETE, node));
        if (change.paths().size() > 1) {
            faults.felt(FaultKind.SEVERAL_PATHS, node);
        }
    }

    void run(Puller puller) {
        long replayed = node.knownIndex();
        long stopAt = faults.chance(30) ? faults.between(manifest.appliedIndex(), replayed) : -1;
        while (!stopped && !logFailed) {
            long applied = manifest.appliedIndex();
            if (applied == stopAt) {
                stopAt = -1;
                kernel.pause(faults.between(1, 15_000_000_000L)); // no leader for a while, half-way through the replay
            }
            if (applied < replayed) {
                apply(applied + 1, puller);
            } else if (applied >= log.lastIndex() || world.isCutOff(node)) {
                kernel.await(log.grew, world.isCutOff(node) ? 500_000_000L : -1);
            } else if (log.lastIndex() - applied >= INSTALL_BEHIND && faults.chance(40)) {
                install();
            } else {
                kernel.pause(faults.between(100_000, faults.delays(20) ? 4_000_000_000L : 20_000_000L));
                // One message of the leader can bring a whole backlog.
                replayed = faults.below(3) == 0 && !world.isCutOff(node) ? log.lastIndex() : replayed;
                apply(applied + 1, puller);
                if (faults.chance(15)) {
                    takeSnapshot();
                }
            }
        }
    }

    private void apply(long index, Puller puller) {
        boolean isUnwanted = IntStream.rangeClosed(heard + 1, log.positionOf(index))
                .anyMatch(position ->
                        !log.changeAt(position).registered().stream().allMatch(node::wants));
        if (isUnwanted && faults.chance(50)) {
            world.awaitRareMoment(node);
        }
        kernel.step("apply", index);
        shown = log.stateAt(index);
        world.checks().manifestMoved(node);
        log.apply(index, manifest);
        if (process.hasEnded()) {
            throw new ProcessEndedError(node.toString());
        }
        heard = log.positionOf(index);
        if (log.setsMembers(index)) {
            faults.felt(FaultKind.MEMBERS_CHANGED, node);
            puller.topologyChanged();
        }
        openIfApplied();
    }

    private void install() {
        kernel.note("pause", node.number());
        try {
            manifest.loadSnapshot(new Download());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        world.checks().installed(node);
        openIfApplied();
        kernel.step("installed", lastInstall);
    }

    /** The leader's snapshot. The first read waits for it, because the manifest is not settled while it reads. */
    private final class Download extends InputStream {
        private @Nullable InputStream bytes;

        private InputStream bytes() throws IOException {
            if (bytes == null) {
                kernel.pause(faults.between(1, 2_000_000_000L));
                ByteArrayOutputStream snapshot = new ByteArrayOutputStream();
                log.leader().writeSnapshot(snapshot);
                bytes = new ByteArrayInputStream(snapshot.toByteArray());
            }
            return bytes;
        }

        @Override
        public int read() throws IOException {
            return bytes().read();
        }

        @Override
        public int read(byte[] target, int offset, int length) throws IOException {
            return bytes().read(target, offset, length);
        }
    }

    private void installed() {
        lastInstall = manifest.appliedIndex();
        faults.felt(FaultKind.SNAPSHOT_INSTALLED, node);
        shown = log.stateAt(lastInstall);
        world.promises().snapshotInstalled(node, heard, log.positionOf(lastInstall));
        heard = log.positionOf(lastInstall);
        world.checks().manifestMoved(node);
        node.snapshotTaken(lastInstall);
        world.readers().compares(node);
    }

    private void openIfApplied() {
        Session session = manifest.session(node.id());
        if (!isOpen() && session != null && session.process().equals(writer)) {
            openedAt = session.epoch() - 1;
            kernel.note("opened", openedAt);
            world.checks().opened(node);
        }
    }
}
