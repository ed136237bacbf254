package io.filereplication.view;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.View;
import io.filereplication.InvalidFilePathException;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import io.filereplication.disk.Trees;
import io.filereplication.manifest.Manifest;
import io.filereplication.pull.PinnedFiles;
import io.filereplication.pull.PullFailure;
import io.filereplication.pull.Puller;
import io.filereplication.store.ViewStore;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A view or backup in progress. It reads the manifest at one log index, and pins the files of that index until it is
 * closed. The order in which this node publishes files therefore does not matter.
 *
 * <p>Linking the published files would not give one index, because changes without a common path overtake each other.
 *
 * <p>Used by one thread. No method waits for a peer: the caller polls.
 */
public final class PendingView implements AutoCloseable {
    /** The {@link View#logIndex} of files that are not known to be the manifest at one index. */
    public static final long NO_INDEX = -1;

    /** A switch waits for at most this many links. */
    static final int SLICE_FILES = 500;

    private final Manifest manifest;
    private final ViewStore files;
    private final Puller puller;
    private final OfflineIndex offline;
    private final String prefix;

    private @Nullable Chosen chosen;
    private String obstacle = "";
    private boolean lacksSpace;
    private boolean checksLinks = true;
    private boolean copiesRootAccess = true;

    private record Chosen(View view, PinnedFiles pinned) {}

    public PendingView(Manifest manifest, ViewStore files, Puller puller, OfflineIndex offline, String prefix) {
        this.manifest = manifest;
        this.files = files;
        this.puller = puller;
        this.offline = offline;
        this.prefix = prefix;
    }

    /**
     * Links a file that another program has changed, instead of waiting. The caller must hash each link, and replace a
     * wrong one.
     */
    public void skipLinkChecks() {
        checksLinks = false;
    }

    /** Gives the view the umask's mode instead of the root's, because the directory above it keeps other users out. */
    public void skipRootAccess() {
        copiesRootAccess = false;
    }

    /** Gives a directory that the caller has just created for its views the access of the storage root. */
    public void copyRootAccess(Path directory) {
        files.copyRootAccess(directory);
    }

    /**
     * Returns the view if all its files are here, and otherwise null; see {@link #obstacle}.
     *
     * @param directory gets the links; null: the caller opens the files before it closes this object
     */
    public @Nullable View poll(@Nullable Path directory) throws StorageException {
        return poll(directory, () -> wanted(manifest.list(prefix)));
    }

    /** Like {@link #poll(Path)}, for the files that {@code listing} supplies when an index is chosen. */
    @Nullable
    View poll(@Nullable Path directory, Supplier<View> listing) throws StorageException {
        lacksSpace = false;
        Chosen now = chosen == null ? chooseManifest(listing) : chosen;
        if (now == null) {
            return null;
        }
        FileEntry missing = now.pinned().firstMissing();
        if (missing != null) {
            PullFailure full = now.pinned().lackOfSpace();
            lacksSpace = full != null;
            obstacle = "This node does not have "
                    + (full == null ? missing.path() : full.version().path()) + " of log index "
                    + now.view().logIndex() + " yet" + (full == null ? "" : ", because its disk is full");
            if (now.view().logIndex() == NO_INDEX || !now.pinned().fetchMissing()) {
                close();
            }
            return null;
        }
        if (directory != null) {
            Set<String> created = new HashSet<>();
            if (copiesRootAccess) {
                var _ = files.link(List.of(), directory, created); // creates the empty directory
                files.copyRootAccess(directory);
            }
            if (!link(now.view().files(), directory, created)) {
                close();
                return null;
            }
            createPrefixDirectory(directory, created);
        }
        return now.view();
    }

    /**
     * Returns the directories that a view has even without files, the outermost first: {@code a} and {@code a/b} for
     * the prefix {@code a/b/}. There are none unless the prefix is a valid path and a slash.
     */
    public static List<String> directoriesOf(String prefix) {
        if (!prefix.endsWith("/")) {
            return List.of();
        }
        try {
            List<String> directories = new ArrayList<>();
            for (FilePath path = FilePath.of(Names.directoryOf(prefix)); path != null; path = path.parent()) {
                directories.add(0, path.value());
            }
            return List.copyOf(directories);
        } catch (InvalidFilePathException e) {
            return List.of();
        }
    }

    /** Adds the {@linkplain #directoriesOf directories} that a view lacks. If that fails, the view is deleted. */
    void createPrefixDirectory(Path view, Set<String> created) throws StorageException {
        try {
            for (String name : directoriesOf(prefix)) {
                if (created.add(name)) {
                    // The store creates it as an empty view, because only the store recognizes a full disk.
                    var _ = files.link(List.of(), view.resolve(name), new HashSet<>());
                }
            }
        } catch (StorageException e) {
            Trees.deleteUnfinishedView(view);
            throw e;
        }
    }

    /**
     * Like {@link ViewStore#link}, but deletes the view and returns false if a file is lacking. Switches run between
     * the slices, so the files must be pinned.
     */
    boolean link(List<FileEntry> entries, Path directory, Set<String> created) throws StorageException {
        for (int from = 0; from == 0 || from < entries.size(); from += SLICE_FILES) {
            List<FileEntry> slice = slice(entries, from);
            Optional<FileEntry> lacking = checksLinks
                    ? files.link(slice, directory, created)
                    : files.linkUnchecked(slice, directory, created);
            if (lacking.isPresent()) {
                obstacle = "File " + lacking.get().path()
                        + " was damaged or deleted on this node, or was replaced and is not registered yet";
                if (!created.isEmpty()) {
                    Trees.deleteUnfinishedView(directory);
                }
                return false;
            }
        }
        return true;
    }

    /** Call this before the links are made: a file that is repaired in between then counts as changed next time. */
    long[] inodes(List<FileEntry> entries) {
        long[] inodes = new long[entries.size()];
        for (int from = 0; from < entries.size(); from += SLICE_FILES) {
            long[] some = files.inodes(slice(entries, from));
            System.arraycopy(some, 0, inodes, from, some.length);
        }
        return inodes;
    }

    private static List<FileEntry> slice(List<FileEntry> entries, int from) {
        return entries.subList(from, Math.min(from + SLICE_FILES, entries.size()));
    }

    /**
     * Returns an odd number that identifies the files of a view. It covers their inodes, because the repair of a
     * damaged file changes no entry, and the older view still has the damaged bytes.
     */
    public long fingerprint(View view) {
        List<FileEntry> entries = view.files();
        long[] inodes = inodes(entries);
        MessageDigest digest = Sha256.newDigest();
        ByteBuffer bytes = ByteBuffer.allocate(Sha256.BYTES + 2 * Long.BYTES + Integer.BYTES);
        for (int i = 0; i < entries.size(); i++) {
            FileEntry entry = entries.get(i);
            entry.sha256().write(bytes.clear());
            digest.update(bytes.putLong(entry.lsn().index())
                    .putInt(entry.lsn().ordinal())
                    .putLong(inodes[i])
                    .flip());
        }
        return (ByteBuffer.wrap(digest.digest()).getLong() | 1) + 2 * view.excluded();
    }

    private @Nullable Chosen chooseManifest(Supplier<View> listing) {
        if (!puller.isPulling()) {
            return chooseOffline(listing);
        }
        if (files.hasUnregistered()) {
            obstacle = "This node has files of another history that the manifest does not have";
            return null;
        }
        return choose(listing.get());
    }

    private @Nullable Chosen chooseOffline(Supplier<View> listing) {
        switch (offline.find()) {
            case OfflineIndex.None(String reason) -> obstacle = reason;
            case OfflineIndex.Found(long index) -> {
                View view = listing.get();
                if (view.logIndex() == index) {
                    return choose(view);
                }
                obstacle = "This node has just reached a leader, and is catching up with the log";
            }
        }
        return null;
    }

    private View wanted(Manifest.Listing listing) {
        List<FileEntry> wanted =
                listing.entries().stream().filter(puller::wants).toList();
        return new View(listing.index(), wanted, listing.entries().size() - wanted.size());
    }

    private Chosen choose(View view) {
        Chosen next = new Chosen(view, puller.pin(view.files()));
        close();
        chosen = next;
        return next;
    }

    /** Says why the last {@link #poll} returned null, as a sentence without a period. */
    public String obstacle() {
        return obstacle;
    }

    /** Returns true if the {@link #obstacle} is a file that does not fit on the disk. */
    boolean lacksSpace() {
        return lacksSpace;
    }

    /**
     * Returns true if the last {@link #poll} has chosen an index, or the next one can. Otherwise a leader or an
     * operator may have to act first.
     */
    public boolean canProceed() {
        return chosen != null || (puller.isPulling() && !files.hasUnregistered());
    }

    /**
     * Makes the next {@link #poll} take the published files, which needs no other member. They have a log index only if
     * they equal this node's manifest: after a crash, the manifest is older than the files until a leader is elected.
     * Files that may be damaged count as excluded.
     */
    public void choosePublished() {
        List<FileEntry> published = files.allPublished().stream()
                .filter(file -> file.path().isListedWith(prefix))
                .toList();
        View registered = wanted(manifest.list(prefix));
        boolean isManifest = registered.files().stream().allMatch(files::isPublished)
                && published.stream().allMatch(file -> registeredAs(file) != null);
        if (isManifest) {
            choose(registered);
            return;
        }
        List<FileEntry> intact = published.stream()
                .filter(file -> files.isPublished(file) || files.isKept(file))
                .map(this::withPresentAttributes)
                .toList();
        choose(new View(NO_INDEX, intact, published.size() - intact.size()));
    }

    private @Nullable FileEntry registeredAs(FileEntry file) {
        FileEntry registered = manifest.get(file.path());
        return registered != null && registered.hasContentOf(file) ? registered : null;
    }

    /** The journal does not have later changes of the attributes. */
    private FileEntry withPresentAttributes(FileEntry file) {
        FileEntry registered = registeredAs(file);
        return registered != null && registered.lsn().isAfter(file.lsn()) ? registered : file;
    }

    /** Releases the files. A later {@link #poll} chooses a new index. */
    @Override
    public void close() {
        if (chosen != null) {
            chosen.pinned().close();
            chosen = null;
        }
    }
}
