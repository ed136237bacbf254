package io.filereplication.view;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.View;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import io.filereplication.disk.Trees;
import io.filereplication.manifest.Manifest;
import io.filereplication.view.ViewFollowers.Edit;
import io.filereplication.view.ViewLeases.Made;
import java.io.IOException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Makes the views of one follower from their differences. A replaced view without leases is renamed to a <i>spare</i>,
 * and then kept equal to the newest view, so it holds no deleted file. The next view is a spare that gets the changed
 * files and a new name. Only spares are modified.
 *
 * <p>Unchanged files are linked from the newest view, so only the changed ones must be pinned. After a failure the
 * follower calls {@link #close}, and the next view is made from the store alone.
 *
 * <p>Used by one thread at a time, except for {@link #note}.
 */
public final class IncrementalViews implements ViewFollowers.Source {
    /**
     * Readers with overlapping leases release several views at once, and each deleted one would soon be linked again.
     */
    static final int MAX_SPARES = 4;
    /** After more edits than these, the next view lists the manifest. */
    static final int MAX_EDITS = 20_000;

    private final Manifest manifest;
    private final Predicate<FileEntry> wants;
    private final PendingView pending;
    private final String prefix;
    private final Queue<Edit> edits = new LinkedBlockingQueue<>(MAX_EDITS);
    private final AtomicBoolean mustList = new AtomicBoolean(true);

    /** The wanted entries at {@link #index} that may differ from the newest view. Null removes a file. */
    private final Map<FilePath, @Nullable FileEntry> changes = new TreeMap<>();

    private final Set<FilePath> excluded = new HashSet<>();
    private long index;

    private @Nullable Made newest;
    /** The files of the newest view. */
    private final Map<FilePath, Link> links = new HashMap<>();
    /**
     * Their entries in path order. Copying this array is the only step that grows with the view, and a list is six
     * times slower.
     */
    private FileEntry[] sorted = {};
    /** The views and spares that can be reused. */
    private final Map<Path, Tree> trees = new HashMap<>();

    /** The repair of a damaged file changes its inode, but not its entry. */
    private record Link(FileEntry entry, long inode) {}

    /**
     * {@code stale} has the paths at which the tree differs from the newest view, with true if the tree has a file
     * there.
     */
    private record Tree(Set<String> directories, Map<FilePath, Boolean> stale) {}

    /** {@code wants} is the node's filter. */
    public IncrementalViews(Manifest manifest, Predicate<FileEntry> wants, PendingView pending, String prefix) {
        this.manifest = manifest;
        this.wants = wants;
        this.pending = pending;
        this.prefix = prefix;
    }

    @Override
    public void note(@Nullable Edit edit) {
        if (edit == null || !edits.offer(edit)) {
            mustList.set(true);
        }
    }

    @Override
    public boolean isBehind() {
        return !edits.isEmpty();
    }

    /** Advances {@link #changes} to a later log index, and returns its files. */
    private View readChanges() {
        // Keep this order: the edits of an index are queued before it is applied, and a snapshot is announced before it
        // is settled.
        long applied = manifest.appliedIndex();
        if (!manifest.isSettled() || mustList.getAndSet(false)) {
            edits.clear();
            changes.clear();
            excluded.clear();
            links.keySet().forEach(path -> changes.put(path, null));
            Manifest.Listing all = manifest.list(prefix);
            all.entries().forEach(entry -> change(entry.path(), entry));
            index = all.index();
        } else {
            for (Edit edit = edits.peek(); edit != null && edit.index() <= applied; edit = edits.peek()) {
                Link shown = links.get(edits.remove().path());
                if (edit.index() > index) {
                    change(edit.path(), edit.entry());
                } else if (shown != null && !changes.containsKey(edit.path())) {
                    change(edit.path(), shown.entry()); // compares the inode
                }
            }
            index = Math.max(index, applied);
        }
        return new View(
                index, changes.values().stream().filter(Objects::nonNull).toList(), excluded.size());
    }

    private void change(FilePath path, @Nullable FileEntry entry) {
        changes.remove(path);
        excluded.remove(path);
        boolean isWanted = entry != null && wants.test(entry);
        if (isWanted || links.containsKey(path)) {
            changes.put(path, isWanted ? entry : null);
        }
        if (entry != null && !isWanted) {
            excluded.add(path);
        }
    }

    /**
     * Keeps its log index until the files of that index are here, so files that are rewritten faster than they arrive
     * do not stop the views.
     */
    @Override
    public @Nullable View make(ViewFollowers.NextView next, @Nullable View shown) throws StorageException, IOException {
        View changed = pending.poll(null, this::readChanges);
        if (changed == null) {
            StorageException cause = pending.lacksSpace()
                    ? new StorageException(StorageException.Kind.NO_ROOM, pending.obstacle())
                    : null;
            throw new StorageException(StorageException.Kind.BUSY, pending.obstacle(), cause);
        }
        try (pending) {
            Made before = newest;
            List<FileEntry> differing = compare(pending.inodes(changed.files()));
            if (before != null && differing.isEmpty() && before.view().excluded() == changed.excluded()) {
                return null;
            }
            Path directory = next.directory();
            build(
                    directory,
                    merge(differing),
                    differing.stream().filter(this::isLinked).toList());
            View view = new View(index, List.of(sorted), changed.excluded());
            newest = new Made(directory, view);
            if (before == null) {
                tryCreateSpare(directory); // so that even the first change links no unchanged file
            }
            return view;
        }
    }

    /** Moves {@link #changes} into {@link #links}. Returns the new, changed and removed files, in path order. */
    private List<FileEntry> compare(long[] inodes) {
        List<FileEntry> differing = new ArrayList<>();
        int wanted = 0;
        for (Map.Entry<FilePath, @Nullable FileEntry> change : changes.entrySet()) {
            Link link = change.getValue() == null ? null : new Link(change.getValue(), inodes[wanted++]);
            Link old = link == null ? links.remove(change.getKey()) : links.put(change.getKey(), link);
            if (!Objects.equals(old, link)) {
                differing.add(Objects.requireNonNullElse(link, old).entry());
            }
        }
        changes.clear();
        return differing;
    }

    private boolean isLinked(FileEntry file) {
        return links.containsKey(file.path());
    }

    /** Updates {@link #sorted}. Returns the differing paths, with true for those that had a file. */
    private Map<FilePath, Boolean> merge(List<FileEntry> differing) {
        Map<FilePath, Boolean> differences = new HashMap<>();
        FileEntry[] after = new FileEntry[links.size()];
        int from = 0;
        int to = 0;
        for (FileEntry file : differing) {
            int at = Arrays.binarySearch(sorted, file, Comparator.comparing(FileEntry::path));
            int unchanged = (at < 0 ? ~at : at) - from;
            System.arraycopy(sorted, from, after, to, unchanged);
            from += at < 0 ? unchanged : unchanged + 1;
            to += unchanged;
            if (isLinked(file)) {
                after[to++] = file;
            }
            differences.put(file.path(), at >= 0);
        }
        System.arraycopy(sorted, from, after, to, after.length - to);
        sorted = after;
        return differences;
    }

    private void build(Path directory, Map<FilePath, Boolean> differences, List<FileEntry> added)
            throws StorageException, IOException {
        // A view that is leased for long is not worth the heap of its differences.
        trees.values().removeIf(tree -> tree.stale().size() > 1_000 + links.size() / 4);
        trees.values().forEach(tree -> differences.forEach(tree.stale()::putIfAbsent));
        Path spare = spares().isEmpty() ? createSpare(directory) : spares().get(0);
        Tree tree = Objects.requireNonNull(trees.remove(spare));
        update(spare, tree, differences.keySet());
        if (!pending.link(added, spare, tree.directories())) {
            close();
            throw new StorageException(StorageException.Kind.BUSY, pending.obstacle());
        }
        pending.createPrefixDirectory(spare, tree.directories());
        trees.put(Files.move(spare, directory), tree);
    }

    private List<Path> spares() {
        return trees.keySet().stream().filter(PrivateViews::isSpare).toList();
    }

    private void tryCreateSpare(Path view) {
        try {
            createSpare(view);
        } catch (StorageException e) {
            // The view may have taken the last space, and must not fail for the sake of a spare.
        }
    }

    /** Creates an empty spare, which lacks every file. */
    private Path createSpare(Path view) throws StorageException {
        Path spare = PrivateViews.spareOf(view);
        Tree tree = new Tree(new HashSet<>(), new TreeMap<>());
        var _ = pending.link(List.of(), spare, tree.directories());
        links.keySet().forEach(path -> tree.stale().put(path, false));
        trees.put(spare, tree);
        return spare;
    }

    /**
     * Removes the stale files first, because a file may become a directory. Then links those of the newest view, except
     * {@code changed}.
     */
    private void update(Path spare, Tree tree, Set<FilePath> changed) throws IOException {
        for (Map.Entry<FilePath, Boolean> stale : tree.stale().entrySet()) {
            try {
                for (String name = stale.getKey().value();
                        stale.getValue() && !name.isEmpty();
                        name = Names.directoryOf(name)) {
                    Files.delete(spare.resolve(name));
                    tree.directories().remove(name);
                }
            } catch (DirectoryNotEmptyException e) {
                // The directories from here upwards have other files.
            }
        }
        for (FilePath path : tree.stale().keySet()) {
            if (newest != null && links.containsKey(path) && !changed.contains(path)) {
                Path source = newest.directory().resolve(path.value());
                Files.createLink(Trees.createParents(spare, path.value(), tree.directories()), source);
            }
        }
        tree.stale().clear();
    }

    @Override
    public @Nullable Path reuse(Path unused) {
        Tree tree = trees.remove(unused);
        Path place = unused;
        try {
            // An empty spare would save nothing, and another program may delete empty directories.
            if (tree != null && !links.isEmpty() && spares().size() < MAX_SPARES) {
                place = PrivateViews.isSpare(unused) ? unused : Files.move(unused, PrivateViews.spareOf(unused));
                update(place, tree, Set.of());
                trees.put(place, tree);
                return null;
            }
        } catch (IOException e) {
            // The next view needs no spare, and reports the failure if it lasts.
        }
        return place;
    }

    @Override
    public void close() {
        pending.close();
        mustList.set(true);
        newest = null;
        links.clear();
        sorted = new FileEntry[0];
        trees.clear();
    }
}
