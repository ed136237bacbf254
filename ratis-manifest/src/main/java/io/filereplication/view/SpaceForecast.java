package io.filereplication.view;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import io.filereplication.store.ViewStore;
import io.filereplication.store.ViewStore.Reclaimable;
import io.filereplication.trash.TrashLimits;
import io.filereplication.view.ViewLeases.Made;
import io.filereplication.view.ViewLeases.Stall;
import io.filereplication.view.ViewLeases.Use;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Calculates whether the next views would fit on the disk without the present ones.
 *
 * <p>A deleted file frees its space only if all its hard links go, so the links are counted: two followers may share a
 * file, and a backup may keep it. The missing files of other prefixes count too, because their pulls could take the
 * space first.
 *
 * <p>Describes one moment, and is used by one thread. The methods read the disk.
 */
final class SpaceForecast {
    private final ViewStore files;
    private final List<FileEntry> wanted;
    private final Reclaimable reclaimable;
    private final Set<Long> openInodes = OpenInodes.find();
    private final List<Missing> missing = new ArrayList<>();
    private final Map<Path, List<Inode>> unpublishedByView = new HashMap<>();

    private record Missing(FileEntry file, long bytes) {}

    private record Inode(long number, long links, long bytes) {}

    /** {@code wanted} has all registered files that this node should have. */
    SpaceForecast(ViewStore files, List<FileEntry> wanted) throws StorageException {
        this.files = files;
        this.wanted = wanted;
        for (FileEntry file : wanted) {
            if (!files.isPublished(file) && !files.isPublishable(file)) {
                missing.add(new Missing(file, TrashLimits.countedBytes(file.sizeBytes() - files.received(file))));
            }
        }
        this.reclaimable = files.reclaimable();
    }

    int missingFiles() {
        return missing.size();
    }

    /** Returns true if the disk has the bytes for this follower's next view, even if all views stay. */
    boolean fitsAlready(Stall stall) {
        return fits(stall, reclaimable.bytes());
    }

    /**
     * Returns the followers whose next views fit if they all give up their views. Empty if there are none.
     *
     * @param maxUse views with a higher use stay
     * @param lacksInodes true if the pulls fail although the disk has the bytes
     */
    List<Stall> fitting(List<Stall> stalls, Use maxUse, boolean lacksInodes) {
        LongSummaryStatistics freed = freed(stalls, maxUse);
        List<Stall> fitting = stalls.stream()
                .filter(stall -> stall.lastUse().compareTo(maxUse) <= 0)
                .filter(stall ->
                        stall.views(maxUse).anyMatch(view -> !unpublished(view).isEmpty()))
                .filter(stall -> freed.getCount() > 0 && fits(stall, reclaimable.bytes() + freed.getSum()))
                .filter(stall -> !(lacksInodes || stall.cannotLink()) || needsFewerInodes(stall, freed.getCount()))
                .toList();
        // A follower that keeps its views frees nothing for the others.
        return fitting.size() == stalls.size() ? fitting : fitting(fitting, maxUse, lacksInodes);
    }

    /** A file of another prefix that is too large in any case takes no space. */
    private boolean fits(Stall stall, long availableBytes) {
        long neededBytes = missing.stream()
                .filter(each -> each.bytes() <= availableBytes || stall.shows(each.file()))
                .mapToLong(Missing::bytes)
                .sum();
        return neededBytes <= availableBytes;
    }

    /** Java cannot count the free inodes. On tmpfs each link takes one, and the store has two links to a new file. */
    private boolean needsFewerInodes(Stall stall, long freedFiles) {
        List<FileEntry> last =
                stall.last() == null ? List.of() : stall.last().view().files();
        List<FileEntry> next = wanted.stream().filter(stall::shows).toList();
        return missing.size() <= freedFiles
                && next.size() + 2L * missing.size() <= last.size()
                && countDirectories(next) <= countDirectories(last);
    }

    private static int countDirectories(List<FileEntry> view) {
        Set<String> directories = new HashSet<>(Set.of(""));
        for (FileEntry file : view) {
            String directory = Names.directoryOf(file.path().value());
            while (directories.add(directory)) {
                directory = Names.directoryOf(directory);
            }
        }
        return directories.size();
    }

    /** The sizes of the files that only these views and the store's deleted files keep on the disk. */
    private LongSummaryStatistics freed(List<Stall> stalls, Use maxUse) {
        Map<Inode, Integer> links = new HashMap<>();
        stalls.stream()
                .flatMap(stall -> stall.views(maxUse))
                .flatMap(view -> unpublished(view).stream())
                .forEach(inode -> links.merge(inode, 1, Integer::sum));
        // A reader with a lease will probably close its files with that lease.
        Set<Inode> leased = stalls.stream()
                .flatMap(stall -> stall.held().values().stream())
                .filter(held -> held.use() != Use.UNLEASED)
                .flatMap(held -> unpublished(held.view()).stream())
                .collect(Collectors.toSet());
        LongSummaryStatistics freed = new LongSummaryStatistics();
        links.forEach((inode, inViews) -> {
            // The store's stamps lack the highest bit.
            int inStore = reclaimable.linksByInode().getOrDefault(inode.number() & Long.MAX_VALUE, 0);
            boolean staysOpen = openInodes.contains(inode.number()) && !leased.contains(inode);
            if (inViews + inStore >= inode.links() && !staysOpen) {
                freed.accept(inode.bytes());
            }
        });
        return freed;
    }

    private List<Inode> unpublished(Made view) {
        return unpublishedByView.computeIfAbsent(view.directory(), directory -> {
            List<Inode> inodes = new ArrayList<>();
            for (FileEntry file : view.view().files()) {
                try {
                    if (!files.isPublished(file)) {
                        inodes.add(stat(directory.resolve(file.path().value()), file.sizeBytes()));
                    }
                } catch (IOException e) {
                    // The view has lost its last lease meanwhile, and the next forecast sees its space.
                }
            }
            return inodes;
        });
    }

    private static Inode stat(Path link, long sizeBytes) throws IOException {
        Map<String, Object> seen = Files.readAttributes(link, "unix:ino,nlink", LinkOption.NOFOLLOW_LINKS);
        return new Inode(
                (Long) Objects.requireNonNull(seen.get("ino")),
                (Integer) Objects.requireNonNull(seen.get("nlink")),
                sizeBytes == 0 ? 0 : TrashLimits.countedBytes(sizeBytes));
    }
}
