package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * An application that follows a prefix during one burst. Each view that its callback gets is the manifest at one index,
 * and the last one is current. The directories are real, and have copies of the simulated files.
 */
final class Following {
    private static final long POLL_NANOS = 500_000_000L;
    /** Several times the longest pause of a follower, which rests longer after a pass on a slow disk. */
    private static final int MAX_POLLS = 400;

    /** The pauses between these attempts double, and add up to eight seconds. */
    private static final int ACQUIRE_ATTEMPTS = 13;

    private final Life life;
    private final SimulatedNode node;
    private final Kernel kernel;
    private final String prefix;
    private final Path directory;
    private @Nullable FollowedViews views;
    private FileReplication.@Nullable View newest;

    /** Begins to follow, on a task of the node. */
    Following(Life life, String prefix) {
        this.life = life;
        this.node = life.node();
        this.kernel = node.world().kernel();
        this.prefix = prefix;
        this.directory = node.world().rotation().directory().resolve("views-" + kernel.steps() + "-" + kernel.now());
        kernel.spawn(life.process(), "follow", () -> life.calls().make("follow", this::begin));
    }

    private void begin() throws StorageException {
        FollowedViews followed = node.world().variant().follow(life, prefix, directory);
        views = followed;
        followed.onNewView(() -> read(followed));
    }

    private void read(FollowedViews followed) {
        try (FollowedViews.Lease lease = followed.acquire(Duration.ZERO)) {
            if (newest != null && lease.view().logIndex() < newest.logIndex()) {
                violated("a followed view went back from " + newest + " to " + lease.view());
            }
            requireManifest(lease);
            kernel.pause(node.world().faults().between(0, POLL_NANOS / 5));
            if (!Files.isDirectory(lease.directory())) {
                violated("a view was deleted although it has a lease");
            }
            requireManifest(lease);
            newest = lease.view();
        } catch (StorageException | InterruptedException e) {
            violated("a callback cannot acquire its new view: " + e);
        } catch (ProcessEndedError e) {
            kernel.trace().comment("a callback ended with its process"); // the node would log an error
        }
    }

    /** Calls {@code acquireCurrent}, on a task of the node. It polls, because a timeout would pass in real time. */
    void readCurrent() throws IOException, StorageException, InterruptedException {
        FollowedViews followed = views;
        int committed = node.world().log().lastPosition();
        life.pastBarrier(() -> {
            for (int attempt = 0; followed != null && attempt < ACQUIRE_ATTEMPTS; attempt++) {
                try (FollowedViews.Lease lease = followed.acquireCurrent(Duration.ZERO)) {
                    requireManifest(lease);
                    requireChangesUpTo(committed, lease.view());
                    return;
                } catch (StorageException e) {
                    kernel.pause(1_000_000L << attempt);
                }
            }
        });
    }

    private void requireManifest(FollowedViews.Lease lease) {
        boolean isManifest = Reads.isManifest(node, prefix, lease.view(), lease.directory());
        if (node.world().counts().fails(Check.FOLLOWED_VIEW_IS_THE_MANIFEST, !isManifest)) {
            violated("a followed view is not the manifest at its index: " + lease.view());
        }
    }

    /** The view's own index may be older, if its files have not changed since. */
    private void requireChangesUpTo(int position, FileReplication.View view) {
        ReplicatedLog log = node.world().log();
        boolean isStale = IntStream.rangeClosed(position, log.lastPosition())
                .noneMatch(at ->
                        view.files().equals(Reads.wanted(node, log.changeAt(at).entries(), prefix)));
        if (node.world().counts().fails(Check.ACQUIRED_VIEW_HAS_EARLIER_COMMITS, isStale)) {
            violated("the view of acquireCurrent lacks a change that was committed before the call: " + view);
        }
    }

    private void violated(String what) {
        node.world().checks().violated(node, what);
    }

    /** Waits for the current view, and stops following. The cluster is at rest. */
    void end() {
        FollowedViews followed = views;
        if (followed == null || life.process().hasEnded()) {
            return;
        }
        node.world().counts().applied(Check.FOLLOWED_VIEW_IS_CURRENT);
        for (int polls = 0; !isCurrent(); polls++) {
            if (node.world()
                    .counts()
                    .excuses(
                            Excuse.VIEW_AWAITS_DAMAGED_FILE,
                            node.injured().stream().anyMatch(path -> path.isListedWith(prefix)))) {
                break;
            }
            if (polls == MAX_POLLS) {
                violated("the faults have ended, but the followed view stays at " + newest);
                break;
            }
            kernel.pause(POLL_NANOS);
        }
        Task closing = kernel.spawn(life.process(), "unfollow", followed::close);
        while (closing.state != Task.State.ENDED) {
            kernel.pause(POLL_NANOS); // the last lease ends meanwhile
        }
        if (directory.toFile().list().length > 0) {
            violated("views stay on the disk after their follower was closed");
        }
    }

    private boolean isCurrent() {
        List<FileEntry> wanted = Reads.wanted(node, node.world().log().head().entries(), prefix);
        return newest != null && newest.files().equals(wanted);
    }
}
