package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.StorageException;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An application that follows a prefix during one burst. Each view that its callback gets is the manifest at one index, and the last one is
 * current. The directories are real, and have copies of the simulated files.
 */
final class Following {
    private static final long POLL_NANOS = 500_000_000L;
    /** Several times the longest pause of a follower, which rests longer after a pass on a slow disk. */
    private static final int MAX_POLLS = 400;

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
        this.directory = node.world().rotation().directory().resolve("views-" + kernel.steps());
        kernel.spawn(life.process(), "follow", () -> life.calls().make("follow", this::begin));
    }

    private void begin() throws StorageException {
        FollowedViews followed = life.calls().api().follow(prefix, directory);
        useVirtualLock(followed);
        views = followed;
        followed.onNewView(() -> read(followed));
    }

    /** A follower holds a real lock while it uses the disk, so a second task would block the kernel. Its first pass has not begun yet. */
    private void useVirtualLock(FollowedViews followed) {
        try {
            Field lock = followed.getClass().getDeclaredField("passing");
            lock.setAccessible(true);
            lock.set(followed, new VirtualLock(kernel));
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("The lock of a follower has changed", e);
        }
    }

    private void read(FollowedViews followed) {
        try (FollowedViews.Lease lease = followed.acquire(Duration.ZERO)) {
            if (newest != null && lease.view().logIndex() < newest.logIndex()) {
                violated("a followed view went back from " + newest + " to " + lease.view());
            }
            Reads.requireView(node, prefix, lease.view(), lease.directory());
            kernel.pause(node.world().faults().between(0, POLL_NANOS / 5));
            if (!Files.isDirectory(lease.directory())) {
                violated("a view was deleted although it has a lease");
            }
            Reads.requireView(node, prefix, lease.view(), lease.directory());
            newest = lease.view();
        } catch (StorageException | InterruptedException e) {
            violated("a callback cannot acquire its new view: " + e);
        } catch (ProcessEndedError e) {
            kernel.trace().comment("a callback ended with its process"); // the node would log an error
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
        // A file that nobody can supply any more stops the views.
        for (int polls = 0; !isCurrent() && node.injured().isEmpty(); polls++) {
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
