package io.filereplication.view;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.manifest.Manifest;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.LocalFiles.Journaled;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Finds the log index that a view may show before this process has reached a leader. The replayed manifest can be older
 * than the files, or even empty. It counts only if the journal has its history, and the published files are exactly its
 * wanted files. All paths are compared, because an old manifest and an incomplete disk can agree on one prefix.
 *
 * <p>Thread-safe. May wait for a running switch.
 */
public final class OfflineIndex {
    private static final int PAGE = 1_000;
    private static final String NO_LEADER = "This node has not reached a leader since its start";

    sealed interface Result {}

    record Found(long index) implements Result {}

    /** {@code obstacle} is a sentence without a period. */
    record None(String obstacle) implements Result {}

    private record Comparison(long index, long lastSwitch, Result result) {}

    private final Manifest manifest;
    private final LocalFiles files;
    private final Predicate<FileEntry> wants;
    private final BooleanSupplier isCutOff;
    /** Views poll throughout an outage, and each comparison reads all entries. */
    private volatile @Nullable Comparison last;

    /**
     * @param wants the node's filter
     * @param isCutOff true if this node has replayed its log, and lacks nothing but a leader
     */
    public OfflineIndex(Manifest manifest, LocalFiles files, Predicate<FileEntry> wants, BooleanSupplier isCutOff) {
        this.manifest = manifest;
        this.files = files;
        this.wants = wants;
        this.isCutOff = isCutOff;
    }

    Result find() {
        if (!isCutOff.getAsBoolean() || !manifest.isSettled() || manifest.stopped() != null) {
            return new None(NO_LEADER + ", or is still catching up with the log");
        }
        Journaled journaled = files.journaled();
        if (journaled == null || !journaled.history().equals(manifest.history())) {
            return new None(NO_LEADER + ", and cannot tell if its files belong to its log");
        }
        long index = manifest.appliedIndex();
        long lastSwitch = files.lastSwitch();
        Comparison known = last;
        if (known == null || known.index() != index || known.lastSwitch() != lastSwitch) {
            known = new Comparison(index, lastSwitch, compare(index));
            last = known;
        }
        return known.result();
    }

    private Result compare(long index) {
        Optional<FilePath> differing = registered()
                .filter(entry -> wants.test(entry) && !files.isPublished(entry))
                .map(FileEntry::path)
                .findFirst()
                .or(() -> files.allPublished().stream()
                        .filter(file -> !isRegistered(file))
                        .map(FileEntry::path)
                        .findFirst());
        return differing.isEmpty()
                ? new Found(index)
                : new None(NO_LEADER + ", and its files differ from its log at " + differing.get());
    }

    /** A published file stays if new attributes exclude it, so it need not be wanted. */
    private boolean isRegistered(FileEntry file) {
        FileEntry registered = manifest.get(file.path());
        return registered != null && registered.hasContentOf(file);
    }

    private Stream<FileEntry> registered() {
        return Stream.iterate(
                        manifest.page(null, PAGE),
                        page -> !page.isEmpty(),
                        page -> manifest.page(page.getLast().path(), PAGE))
                .flatMap(List::stream);
    }
}
