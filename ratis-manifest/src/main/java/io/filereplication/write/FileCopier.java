package io.filereplication.write;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.PendingFile;
import io.filereplication.store.PutStore;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Makes new files of registered ones, for copies, moves and concatenations. Waits for sources that are still on their
 * way to this node.
 */
record FileCopier(LocalNode node) implements PutStore.Sources {

    private static final Duration POLL = Duration.ofMillis(20);

    /** Keeps the file of {@code source} for {@code target} without reading it. Returns null if it must be copied. */
    @Nullable
    PendingFile link(FileEntry source, FilePath target) throws IOException, StorageException, InterruptedException {
        open(source).close();
        return node.files().keepLinked(source, target);
    }

    /** Like {@link #link}, for a source that keeps its path. The pull of the target makes the copy. */
    @Nullable
    PendingFile linkToCopy(FileEntry source, FilePath target)
            throws IOException, StorageException, InterruptedException {
        open(source).close();
        return node.files().keepToCopy(source, target);
    }

    /** Keeps the bytes of {@code parts}, one after another, as the content of {@code target}. Verifies each part. */
    PendingFile concatenate(FilePath target, List<FileEntry> parts)
            throws IOException, StorageException, InterruptedException {
        return node.files().concatenate(target, parts, this);
    }

    @Override
    public OpenFile open(FileEntry source) throws IOException, StorageException, InterruptedException {
        Deadline deadline = new Deadline(node.scheduler(), node.writer().timeout());
        boolean isRequested = false;
        while (true) {
            if (node.files().open(source.path(), source.sha256(), source.sizeBytes())
                    instanceof Opening.Opened opened) {
                return opened.file();
            }
            FileEntry present = node.manifest().get(source.path());
            boolean isRegistered = present != null && present.hasContentOf(source);
            if (!isRegistered && node.manifest().appliedIndex() >= source.lsn().index()) {
                throw ChangeDraft.gone(source, present);
            }
            if (!node.puller().wants(source)) {
                throw new FileNotLocalException(
                        source.version(), "this node's filter excludes it, so use a node that has it");
            }
            Optional<ChangeRefusedException> refusal = node.writer().refusal();
            if (refusal.isPresent()) {
                throw new FileNotLocalException(
                        source.version(),
                        "its bytes cannot arrive. " + refusal.get().getMessage());
            }
            if (deadline.isOver()) {
                throw new FileNotLocalException(
                        source.version(),
                        "its bytes did not arrive within "
                                + node.writer().timeout().toSeconds() + " s");
            }
            node.checkMayBlock();
            if (present != null && isRegistered) {
                // The journal may list a file that another program has changed.
                isRequested = isRequested || node.puller().verifySoon(present);
                node.puller().hurry(present);
            }
            node.scheduler().sleep(POLL);
        }
    }
}
