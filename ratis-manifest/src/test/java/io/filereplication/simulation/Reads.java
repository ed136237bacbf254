package io.filereplication.simulation;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FileVersion;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** One call of the API that changes nothing, and the check of its result against the log. */
final class Reads {
    static final List<String> PREFIXES = List.of("", "", "a", "d/");

    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    private final Life life;
    private final SimulatedNode node;
    private final World world;
    private final Faults faults;
    private final ReplicatedLog log;
    private final FileReplication files;
    /** The node had applied the log up to this index when the call began. */
    private final long appliedBefore;

    private final long stepBefore;

    Reads(Life life) {
        this.life = life;
        this.node = life.node();
        this.world = node.world();
        this.faults = world.faults();
        this.log = world.log();
        this.files = life.calls().api();
        this.appliedBefore = Math.max(0, life.manifest().appliedIndex());
        this.stepBefore = world.kernel().steps();
    }

    /** Makes the call that the seed draws. */
    void make(FilePath path) throws IOException, StorageException, InterruptedException {
        String prefix = PREFIXES.get(faults.below(PREFIXES.size()));
        FileEntry entry = files.get(path);
        require(wasManifest(entries -> Objects.equals(entries.get(path), entry)), "get", entry);
        switch (faults.below(entry == null ? 8 : 12)) {
            case 0 -> {
                if (stepBefore % 2 == 0) {
                    awaitCurrent();
                } else {
                    openCurrent(path);
                }
            }
            case 1, 2 -> view(prefix);
            case 3 -> list(prefix, faults.below(2) == 0 ? null : path);
            case 4 -> listDirectories(prefix, faults.below(2) == 0 ? "" : path.value());
            case 5 -> trash(prefix);
            case 6 -> unregistered(prefix);
            case 7 -> open(path);
            case 8 -> awaitLocal(entry);
            case 9 -> awaitCopies(entry);
            case 10 -> verify(entry);
            default -> openOrLink(entry);
        }
    }

    private void require(boolean isRight, String call, @Nullable Object result) {
        if (!life.process().hasEnded() && world.counts().fails(Check.READ_MATCHES_LOG, !isRight)) {
            world.checks().violated(node, call + " has a wrong result: " + result);
        }
    }

    /**
     * True if the node's manifest has matched at some time of this call. The node may be in the middle of its next log
     * entry.
     */
    private boolean wasManifest(Predicate<SortedMap<FilePath, FileEntry>> matches) {
        long applying = Math.min(log.lastIndex(), life.manifest().appliedIndex() + 1);
        return IntStream.rangeClosed(log.positionOf(appliedBefore), log.positionOf(applying))
                .anyMatch(position -> matches.test(log.changeAt(position).entries()));
    }

    private static List<FileEntry> listed(Map<FilePath, FileEntry> entries, String prefix) {
        return entries.values().stream()
                .filter(entry -> entry.path().isListedWith(prefix))
                .toList();
    }

    /** The files that a view of {@code node} has. */
    static List<FileEntry> wanted(SimulatedNode node, Map<FilePath, FileEntry> entries, String prefix) {
        return listed(entries, prefix).stream().filter(node::wants).toList();
    }

    private void awaitCurrent() throws IOException, StorageException, InterruptedException {
        long committed = log.lastIndex();
        life.calls().await(files.awaitCurrent());
        if (life.manifest().appliedIndex() < committed) {
            world.checks().violated(node, "awaitCurrent completed before entry " + committed + " was applied");
        }
    }

    private void openCurrent(FilePath path) throws IOException, StorageException, InterruptedException {
        long committed = log.lastIndex();
        try {
            OpenFile file = files.openCurrent(path, TIMEOUT);
            require(wasEntrySince(committed, path, file.entry()), "openCurrent", file.entry());
            requireContent(path, contentOf(file.entry()), file);
        } catch (FileNotRegisteredException e) {
            require(wasEntrySince(committed, path, null), "openCurrent", e);
        }
    }

    private boolean wasEntrySince(long index, FilePath path, @Nullable FileEntry entry) {
        return IntStream.rangeClosed(log.positionOf(index), log.positionOf(log.lastIndex()))
                .anyMatch(position ->
                        Objects.equals(log.changeAt(position).entries().get(path), entry));
    }

    private Path newDirectory() {
        return Path.of("view-" + faults.between(0, Long.MAX_VALUE - 1));
    }

    void view(String prefix) throws StorageException, InterruptedException {
        Path directory = newDirectory();
        FileReplication.View view = files.view(prefix, directory, TIMEOUT);
        require(view.logIndex() >= appliedBefore, "view", view);
        if (world.counts().fails(Check.PLAIN_VIEW_IS_THE_MANIFEST, !isManifest(node, prefix, view, directory))) {
            world.checks().violated(node, "a view is not the manifest at its index: " + view);
        }
    }

    /** True if the view and its directory have the manifest at the view's index. */
    static boolean isManifest(SimulatedNode node, String prefix, FileReplication.View view, Path directory) {
        Map<FilePath, FileEntry> entries =
                node.world().log().stateAt(view.logIndex()).entries();
        List<FileEntry> wanted = wanted(node, entries, prefix);
        return view.files().equals(wanted)
                && view.excluded() == listed(entries, prefix).size() - wanted.size()
                && shows(node, directory, wanted);
    }

    private static boolean shows(SimulatedNode node, Path directory, List<FileEntry> wanted) {
        World world = node.world();
        Map<String, byte[]> shown = node.viewAt(directory);
        return shown.size() == wanted.size()
                && wanted.stream().allMatch(entry -> {
                    byte[] bytes = shown.get(entry.path().value());
                    world.counts().applied(Check.VIEW_HAS_REGISTERED_BYTES);
                    return Arrays.equals(bytes, world.book().contentOf(entry.sha256()))
                            || world.counts().excuses(Excuse.VIEW_SHOWS_SILENT_DAMAGE, node.hasRotted(bytes));
                });
    }

    private void list(String prefix, @Nullable FilePath after) {
        int limit = 1 + faults.below(5);
        List<FileEntry> page = files.list(prefix, after, limit);
        require(
                wasManifest(entries -> listed(entries, prefix).stream()
                        .filter(entry -> after == null || entry.path().compareTo(after) > 0)
                        .limit(limit)
                        .toList()
                        .equals(page)),
                "list",
                page);
    }

    private void listDirectories(String prefix, String after) {
        int limit = 1 + faults.below(5);
        List<FileEntry> page = files.list(prefix, "/", after, limit);
        require(
                wasManifest(entries -> {
                    Set<String> seen = new HashSet<>(Set.of(childOf(prefix, after)));
                    return listed(entries, prefix).stream()
                            .filter(entry -> entry.path().value().compareTo(after) > 0)
                            .filter(entry ->
                                    seen.add(childOf(prefix, entry.path().value())))
                            .limit(limit)
                            .toList()
                            .equals(page);
                }),
                "list with a delimiter",
                page);
    }

    /** Returns the file or directory directly below {@code prefix} that contains {@code name}. */
    private static String childOf(String prefix, String name) {
        int slash = name.startsWith(prefix) ? name.indexOf('/', prefix.length()) : -1;
        return slash < 0 ? name : name.substring(0, slash + 1);
    }

    /**
     * {@link Promises} checks that {@code versions} is complete. {@code deleted} must be the part of it whose paths are
     * unregistered.
     */
    private void trash(String prefix) {
        long failures = node.storageFaults();
        List<DeletedFile> before = files.versions(prefix);
        List<DeletedFile> deleted = files.deleted(prefix);
        List<DeletedFile> after = files.versions(prefix);
        requireListing("versions", after, prefix);
        requireListing("deleted", deleted, prefix);
        for (DeletedFile file : deleted) {
            require(wasManifest(entries -> !entries.containsKey(file.entry().path())), "deleted", deleted);
        }
        List<FileVersion> versions =
                deleted.stream().map(file -> file.entry().version()).toList();
        for (DeletedFile file : before) {
            boolean isDeleted = after.contains(file)
                    && !wasManifest(entries -> entries.containsKey(file.entry().path()));
            if (isDeleted
                    && world.counts()
                            .fails(
                                    Check.LISTINGS_OF_TRASH_AGREE,
                                    !versions.contains(file.entry().version()))) {
                boolean isExcused =
                        world.counts().excuses(Excuse.LISTING_MET_DISK_FAULT, node.storageFaults() > failures)
                                || world.counts().excuses(Excuse.RESTORE_RENAMED_FILE, !node.hasLinks());
                require(isExcused, "deleted", deleted + " lacks " + file);
            }
        }
    }

    /** The files were registered once, are sorted, and have each content of a path once. */
    @SuppressWarnings("ReferenceEquality") // The book has one array for each content.
    private void requireListing(String call, List<DeletedFile> listing, String prefix) {
        List<DeletedFile> sorted = new ArrayList<>(listing);
        sorted.sort(
                Comparator.comparing((DeletedFile file) -> file.entry().path()).thenComparing(DeletedFile::at));
        Set<String> contents = new HashSet<>();
        boolean areKnown = listing.stream()
                .map(DeletedFile::entry)
                .allMatch(entry -> entry.path().isListedWith(prefix)
                        && contents.add(entry.path() + " " + entry.sha256())
                        && world.book().contentOf(entry.path(), entry.contentLsn()) == contentOf(entry));
        require(areKnown && sorted.equals(listing), call, listing);
    }

    /** {@link Callers} checks that a placed file is found. */
    private void unregistered(String prefix) throws StorageException {
        List<FilePath> found = new ArrayList<>();
        files.unregistered(prefix, found::add);
        for (FilePath path : found) {
            require(
                    path.isListedWith(prefix)
                            && node.wasUnrecorded(path)
                            && wasManifest(entries -> !entries.containsKey(path)),
                    "unregistered",
                    found);
        }
    }

    @SuppressWarnings("ReferenceEquality") // The book has one array for each content.
    private void open(FilePath path) throws IOException, StorageException {
        try {
            OpenFile file = files.open(path);
            byte[] content = world.book().contentOf(file.digests().whole());
            require(
                    wasManifest(entries -> entries.containsKey(path) && contentOf(entries.get(path)) == content),
                    "open",
                    file.digests().whole());
            requireContent(path, content, file);
        } catch (FileNotRegisteredException e) {
            require(wasManifest(entries -> !entries.containsKey(path)), "open", e);
        }
    }

    private void openOrLink(FileEntry entry) throws IOException, StorageException, InterruptedException {
        if (stepBefore % 2 == 0) {
            life.calls().await(files.awaitChecksums(entry, TIMEOUT));
            requireContent(entry.path(), contentOf(entry), files.open(entry));
        } else {
            Path link = files.link(entry, Path.of("link-" + stepBefore));
            requireContent(entry.path(), contentOf(entry), node.viewAt(link).get(""), false);
        }
    }

    private void requireContent(FilePath path, byte[] content, OpenFile file) throws StorageException {
        try (file) {
            ByteBuffer bytes = ByteBuffer.allocate(content.length);
            while (bytes.hasRemaining() && file.read(bytes, bytes.position()) >= 0) {
                world.kernel().note("read", bytes.position());
            }
            // A power loss can take the checksums of a large file.
            requireContent(path, content, bytes.array(), file.digests().checksums() != null);
        }
    }

    private void requireContent(FilePath path, byte[] content, byte[] read, boolean isVerified) {
        if (world.counts().fails(Check.READER_GETS_REGISTERED_BYTES, !Arrays.equals(read, content))
                && !world.counts().excuses(Excuse.READ_OF_ROTTEN_FILE, !isVerified && node.hasRotted(read))) {
            world.checks().violated(node, "a reader of " + path + " got other bytes");
        }
    }

    private byte[] contentOf(FileEntry entry) {
        return Objects.requireNonNull(world.book().contentOf(entry.sha256()));
    }

    /** The bytes of any other version may be deleted at any time. */
    private boolean isCurrent(FileEntry entry) {
        FileEntry current = log.head().entries().get(entry.path());
        return current != null && current.version().equals(entry.version());
    }

    /** True if so many of the nodes have the entry intact, or were damaged since that step. */
    private boolean hasCopies(FileEntry entry, int copies, List<SimulatedNode> nodes, long damagedSince) {
        Predicate<SimulatedNode> isIntact = each -> each.hasIntact(entry.path(), entry.sha256());
        Predicate<SimulatedNode> wasIntact = isIntact.or(each -> each.damagedAt() >= damagedSince);
        world.counts().applied(Check.REPORTED_COPY_IS_INTACT);
        return nodes.stream().filter(isIntact).count() >= copies
                || world.counts()
                        .excuses(
                                Excuse.UNNOTICED_DAMAGE,
                                nodes.stream().filter(wasIntact).count() >= copies);
    }

    private void awaitLocal(FileEntry registered) throws IOException, StorageException, InterruptedException {
        FileEntry entry = life.calls().await(files.awaitLocal(registered.path(), TIMEOUT));
        require(
                entry.path().equals(registered.path())
                        && !registered.contentLsn().isAfter(entry.contentLsn())
                        && (!isCurrent(entry) || hasCopies(entry, 1, List.of(node), 0)),
                "awaitLocal",
                entry);
    }

    private void awaitCopies(FileEntry entry) throws IOException, StorageException, InterruptedException {
        int copies = 1 + faults.below(world.nodes().size());
        FileEntry result = life.calls().await(files.awaitCopies(entry, copies, TIMEOUT));
        require(
                result.equals(entry) && (!isCurrent(entry) || hasCopies(entry, copies, world.nodes(), 0)),
                "awaitCopies",
                result);
    }

    private void verify(FileEntry entry) throws InterruptedException {
        FileReplication.Verified result = files.verify(entry, 0);
        boolean isRight = switch (result) {
            case WHOLE -> !isCurrent(entry) || hasCopies(entry, 1, List.of(node), stepBefore);
            case REPLACED -> !isCurrent(entry);
            case UNWANTED -> !node.wants(entry);
            case MISSING, DAMAGED -> node.wants(entry);
        };
        require(isRight, "verify of " + entry, result);
    }
}
