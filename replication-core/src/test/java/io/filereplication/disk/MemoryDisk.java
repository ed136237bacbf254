package io.filereplication.disk;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * A strict {@link Disk} in memory. It separates durable bytes and names from those without an fsync, and can lose the
 * latter in every way that ext4, XFS and btrfs allow. It reports files that were left open.
 *
 * <p>{@link #kill}, {@link #losePower} and {@link #powerLosses} return the disk that the next process finds. This disk
 * is dead afterwards. Thread-safe.
 */
public final class MemoryDisk implements Disk {
    /** Order in which a power loss undoes changes of names. */
    public enum Loss {
        /** The last change is lost first: ext4, XFS. */
        IN_ORDER,
        /** Changes are lost in any order, and a renamed file can come back under both names: btrfs. */
        IN_ANY_ORDER
    }

    /** Listens to each step at which a crash can end the process. */
    public interface Watcher {
        /** Called after a change. A kill leaves the disk in this state. */
        void changed(MemoryDisk disk);

        /** Called before an fsync, when a power loss can do the most damage. */
        void syncs(MemoryDisk disk);
    }

    /** Listens to the links of views. */
    public interface ViewWatcher {
        /** Called after these paths were added to a view. An exception fails that call. */
        void shown(Set<String> paths) throws StorageException;
    }

    public volatile ViewWatcher viewWatcher = paths -> {};

    private static final long UNBOUNDED = 1L << 40;
    private static final byte[] ZEROS = new byte[1 << 10];

    /** A file or, if {@link #isDirectory}, a directory. */
    private static final class Node {
        final long id;
        final boolean isDirectory;
        /** Content without trailing zeros. Copies share the array, so it is replaced and never changed. */
        byte[] data = new byte[0];

        long length;
        long modified;
        byte[] durable = new byte[0];
        long durableLength;
        long durableModified;
        /** A copy of the disk lacks this flag, because a chmod is not durable. */
        boolean isReadOnly;
        /** Range that a failed fsync has lost: it can still be read, but no later fsync writes it. */
        int lostFrom;

        int lostTo;
        /** Marks a file that was counted under another name. */
        @Nullable
        Object lastCount;

        Node(long id, boolean isDirectory) {
            this.id = id;
            this.isDirectory = isDirectory;
        }

        Node copy() {
            Node copy = new Node(id, isDirectory);
            copy.data = data;
            copy.length = length;
            copy.modified = modified;
            copy.durable = durable;
            copy.durableLength = durableLength;
            copy.durableModified = durableModified;
            copy.lostFrom = lostFrom;
            copy.lostTo = lostTo;
            return copy;
        }

        /** May keep the array. */
        void write(byte[] bytes, long position) {
            int used = bytes.length;
            while (used >= ZEROS.length
                    && position + used - ZEROS.length >= data.length
                    && Arrays.equals(bytes, used - ZEROS.length, used, ZEROS, 0, ZEROS.length)) {
                used -= ZEROS.length;
            }
            while (used > 0 && bytes[used - 1] == 0 && position + used > data.length) {
                used--;
            }
            if (position == 0 && used == bytes.length && used >= data.length) {
                data = bytes;
            } else if (used > 0) {
                int end = Math.toIntExact(position + used);
                data = Arrays.copyOf(data, Math.max(data.length, end));
                System.arraycopy(bytes, 0, data, Math.toIntExact(position), used);
            }
            length = Math.max(length, position + bytes.length);
            if (position <= lostFrom) {
                lostFrom = (int) Math.max(lostFrom, position + bytes.length);
            } else if (position + bytes.length >= lostTo) {
                lostTo = (int) Math.min(lostTo, position);
            }
            CRC32C crc = new CRC32C();
            crc.update(bytes);
            modified = (31 * modified + crc.getValue() + position) & 0xffffffffL;
        }

        /** Faster than a loop. Each new journal contains a megabyte of zeros. */
        void truncate(long newLength) {
            data = Arrays.copyOf(data, (int) Math.min(data.length, newLength));
            length = Math.min(length, newLength);
            lostTo = (int) Math.min(lostTo, newLength);
            modified = (31 * modified + newLength) & 0xffffffffL;
        }

        boolean isDurable() {
            return length == durableLength && modified == durableModified && Arrays.equals(data, durable);
        }

        void sync() {
            durable = data;
            if (lostFrom < lostTo) {
                durable = data.clone();
                Arrays.fill(durable, lostFrom, Math.min(lostTo, durable.length), (byte) 0);
            }
            durableLength = length;
            durableModified = modified;
        }

        void failSync() {
            int same = Arrays.mismatch(durable, data);
            if (same >= 0 && same < data.length) {
                lostFrom = lostTo > 0 ? Math.min(lostFrom, same) : same;
                lostTo = data.length;
            }
        }

        void loseUnsynced() {
            data = durable;
            length = durableLength;
            modified = durableModified;
            lostTo = 0;
        }

        /** Leaves only the first half of the last write on the disk. */
        void tear() {
            int same = Math.max(0, Arrays.mismatch(durable, data));
            int half = same + (data.length - same) / 2;
            byte[] torn = Arrays.copyOf(durable, Math.max(durable.length, half));
            System.arraycopy(data, same, torn, same, Math.max(0, half - same));
            data = torn;
            lostTo = 0;
        }

        FileStamp stamp() {
            return new FileStamp(length, modified, id);
        }
    }

    /** A change of one name, which now has another file or none. */
    private record Change(
            String name, @Nullable Node before, @Nullable Node after, int directoryLength) {
        Change(String name, @Nullable Node before, @Nullable Node after) {
            this(name, before, after, Math.max(0, name.lastIndexOf('/')));
        }

        boolean isIn(String directory) {
            return directoryLength == directory.length() && name.startsWith(directory);
        }
    }

    private final InodeReserve inodes = new InodeReserve();
    private final long capacityBytes;
    private final TreeMap<String, Node> names = new TreeMap<>();
    /** Changes of names without an fsync, in order. A rename is a group of two changes. */
    private final List<List<Change>> undurable = new ArrayList<>();

    /** Saves the search for most new inodes. */
    private final Set<Long> everUsedIds = new HashSet<>();

    private final List<String> steps = new ArrayList<>();
    private final Set<Object> open = Collections.newSetFromMap(new IdentityHashMap<>());
    private Predicate<String> failing = step -> false;
    private Predicate<String> unreadable = name -> false;
    private Predicate<String> blocked = name -> false;
    private @Nullable String unreachable;
    private @Nullable Runnable beforeRead;
    private @Nullable Node withBadSector;
    private StorageException.Kind failure = StorageException.Kind.FAILED;
    private @Nullable Watcher watcher;
    private final List<String> uncached = new ArrayList<>();
    private boolean refusesLinks;
    private @Nullable UnaryOperator<String> folding;
    private boolean isFull;
    private long crashAt = Long.MAX_VALUE;
    private boolean dead;
    private boolean closed;

    /** An empty disk of 1 TiB that never fills up. */
    public MemoryDisk() {
        this(UNBOUNDED);
    }

    public MemoryDisk(long capacityBytes) {
        this.capacityBytes = capacityBytes;
        names.put("", new Node(0, true));
    }

    // The disk after a crash.

    private synchronized MemoryDisk copy() {
        MemoryDisk copy = new MemoryDisk(capacityBytes);
        Map<Node, Node> nodes = new HashMap<>();
        names.forEach((name, node) -> copy.names.put(name, nodes.computeIfAbsent(node, Node::copy)));
        for (List<Change> step : undurable) {
            copy.undurable.add(step.stream()
                    .map(change -> new Change(
                            change.name(),
                            change.before() == null ? null : nodes.computeIfAbsent(change.before(), Node::copy),
                            change.after() == null ? null : nodes.computeIfAbsent(change.after(), Node::copy)))
                    .collect(Collectors.toCollection(ArrayList::new)));
        }
        copy.everUsedIds.addAll(everUsedIds);
        copy.refusesLinks = refusesLinks;
        copy.folding = folding;
        return copy;
    }

    /** Returns a copy for another process. This disk can still be used. */
    public synchronized MemoryDisk now() {
        return copy();
    }

    /** Makes everything durable. */
    public synchronized MemoryDisk settle() {
        undurable.clear();
        files().forEach(Node::sync);
        return this;
    }

    /** Kills the process. Nothing is lost. */
    public synchronized MemoryDisk kill() {
        dead = true;
        return copy();
    }

    /** Cuts the power. Everything without an fsync is lost. */
    public synchronized MemoryDisk losePower() {
        dead = true;
        MemoryDisk left = copy();
        Map<String, Node> found = new TreeMap<>(left.names);
        for (int i = left.undurable.size() - 1; i >= 0; i--) {
            undo(left.undurable.get(i), found);
        }
        left.keep(found);
        left.files().forEach(Node::loseUnsynced);
        return left;
    }

    /** Cuts the power. A random part of everything without an fsync survives. */
    public synchronized MemoryDisk losePower(RandomGenerator luck) {
        dead = true;
        MemoryDisk left = copy();
        Map<String, Node> found = new TreeMap<>(left.names);
        int kept = luck.nextInt(left.undurable.size() + 1);
        for (int i = left.undurable.size() - 1; i >= kept; i--) {
            undo(left.undurable.get(i), found);
        }
        left.keep(found);
        for (Node file : left.files()) {
            switch (luck.nextInt(3)) {
                case 0 -> file.loseUnsynced();
                case 1 -> file.tear();
                default -> {}
            }
            file.sync();
        }
        return left;
    }

    private static void undo(List<Change> step, Map<String, Node> found) {
        for (Change change : step) {
            Node before = change.before();
            if (before == null) {
                found.remove(change.name());
            } else {
                found.put(change.name(), before);
            }
        }
    }

    /** Returns each possible state of the disk after a power loss. */
    public List<MemoryDisk> powerLosses(Loss mode) {
        List<MemoryDisk> all = new ArrayList<>();
        for (List<Integer> choice : choices(mode)) {
            MemoryDisk disk = now();
            disk.keep(disk.namesOf(choice, mode));
            List<Node> unsynced =
                    disk.files().stream().filter(file -> !file.isDurable()).toList();
            int combinations = (int) Math.pow(3, unsynced.size());
            for (int i = 0; i < combinations; i++) {
                MemoryDisk one = i == combinations - 1 ? disk : disk.copy();
                int left = i;
                for (Node file : one.files()) {
                    if (!file.isDurable()) {
                        if (left % 3 == 0) {
                            file.loseUnsynced();
                        } else if (left % 3 == 1) {
                            file.tear();
                        }
                        left /= 3;
                        file.sync();
                    }
                }
                all.add(one);
            }
        }
        return all;
    }

    /**
     * Returns the combinations of changes that can survive: the number of steps, or for each name the number of its
     * changes.
     */
    private synchronized List<List<Integer>> choices(Loss mode) {
        List<List<Integer>> all = new ArrayList<>();
        if (mode == Loss.IN_ORDER) {
            for (int kept = 0; kept <= undurable.size(); kept++) {
                all.add(List.of(kept));
            }
            return all;
        }
        Map<String, Integer> counts = new LinkedHashMap<>();
        List<int[]> renames = new ArrayList<>();
        List<String> order = new ArrayList<>();
        for (List<Change> step : undurable) {
            int[] rename = new int[4];
            for (int i = 0; i < step.size(); i++) {
                String name = step.get(i).name();
                if (!counts.containsKey(name)) {
                    order.add(name);
                }
                rename[2 * i] = order.indexOf(name);
                rename[2 * i + 1] = counts.merge(name, 1, Integer::sum);
            }
            if (step.size() == 2) {
                renames.add(rename);
            }
        }
        all.add(List.of());
        for (String name : order) {
            List<List<Integer>> longer = new ArrayList<>();
            for (List<Integer> known : all) {
                for (int kept = 0; kept <= counts.getOrDefault(name, 0); kept++) {
                    List<Integer> next = new ArrayList<>(known);
                    next.add(kept);
                    longer.add(next);
                }
            }
            all = longer;
        }
        // A renamed file keeps one of its names.
        all.removeIf(choice -> renames.stream()
                .anyMatch(rename -> choice.get(rename[0]) >= rename[1] && choice.get(rename[2]) < rename[3]));
        return all;
    }

    private Map<String, Node> namesOf(List<Integer> choice, Loss mode) {
        Map<String, Node> found = new TreeMap<>(names);
        if (mode == Loss.IN_ORDER) {
            for (int i = undurable.size() - 1; i >= choice.get(0); i--) {
                undo(undurable.get(i), found);
            }
            return found;
        }
        Map<String, List<@Nullable Node>> past = new LinkedHashMap<>();
        for (List<Change> step : undurable) {
            for (Change change : step) {
                past.computeIfAbsent(change.name(), name -> new ArrayList<>(Collections.singletonList(change.before())))
                        .add(change.after());
            }
        }
        int i = 0;
        for (Map.Entry<String, List<@Nullable Node>> name : past.entrySet()) {
            Node node = name.getValue().get(choice.get(i++));
            if (node == null) {
                found.remove(name.getKey());
            } else {
                found.put(name.getKey(), node);
            }
        }
        return found;
    }

    /** Keeps only names whose parent directories exist. */
    private void keep(Map<String, Node> found) {
        names.clear();
        found.forEach((name, node) -> {
            String above = name;
            boolean isReachable = true;
            while (!above.isEmpty()) {
                above = Names.directoryOf(above);
                Node directory = found.get(above);
                isReachable &= directory != null && directory.isDirectory;
            }
            if (isReachable) {
                names.put(name, node);
            }
        });
        undurable.clear();
    }

    private Set<Node> files() {
        Set<Node> files = Collections.newSetFromMap(new IdentityHashMap<>());
        names.values().stream().filter(node -> !node.isDirectory).forEach(files::add);
        return files.stream()
                .sorted((one, other) -> Long.compare(one.id, other.id))
                .collect(Collectors.toCollection(LinkedHashSet::new));
    }

    /** Equal for disks that no process can distinguish, now or later. */
    public synchronized String fingerprint() {
        StringBuilder text = new StringBuilder(4_096);
        names.forEach(
                (name, node) -> text.append(name).append('=').append(node(node)).append('\n'));
        for (List<Change> step : undurable) {
            for (Change change : step) {
                text.append(change.name())
                        .append(':')
                        .append(node(change.before()))
                        .append(',');
            }
            text.append('\n');
        }
        return text.toString();
    }

    private static String node(@Nullable Node node) {
        if (node == null) {
            return "-";
        }
        return node.isDirectory
                ? "d"
                : node.id + "/" + node.length + "/" + Arrays.hashCode(node.data) + "/" + Arrays.hashCode(node.durable);
    }

    // Faults and changes that tests make.

    public void watch(@Nullable Watcher who) {
        watcher = who;
    }

    /** The names of the files whose writers were told to bypass the page cache. */
    public synchronized List<String> uncached() {
        return List.copyOf(uncached);
    }

    /** Simulates a file system without hard links. */
    public synchronized void refuseLinks() {
        refusesLinks = true;
    }

    /**
     * Simulates a file system that keeps each name as it was created, but ignores case when it looks one up.
     * {@link #folding} misses that it also takes {@code ß} for {@code ss}.
     */
    public synchronized MemoryDisk ignoreCase() {
        folding = name -> name.toLowerCase(Locale.ROOT);
        return this;
    }

    /** Fails every call with {@link SimulatedCrash} from this step on. The first step is 1. */
    public synchronized void crashAtStep(long step) {
        crashAt = step;
    }

    /** Makes the steps fail that {@code which} accepts, for instance {@code write .filereplication/kept/x}. */
    public synchronized void failWhen(StorageException.Kind kind, Predicate<String> which) {
        failure = kind;
        failing = which;
    }

    /** Makes the files unreadable whose names {@code which} accepts. The name of a directory ends with a slash. */
    public synchronized void failReads(Predicate<String> which) {
        unreadable = which;
    }

    /** Fails the reads of this file, which can still be opened, as with a bad sector. */
    public synchronized void breakSector(String name) {
        withBadSector = Objects.requireNonNull(names.get(name), name);
    }

    /** Fails each call that looks into this directory, as after an I/O error. Null ends that. */
    public synchronized void failBelow(@Nullable String directory) {
        unreachable = directory;
    }

    /** Runs {@code hook} before each read of a {@link Reader}, which an interrupt then aborts, as on a real disk. */
    public synchronized void beforeRead(Runnable hook) {
        beforeRead = hook;
    }

    /** Blocks the names that {@code which} accepts, as a symbolic link or a directory without write permission does. */
    public synchronized void block(Predicate<String> which) {
        blocked = which;
    }

    /** Returns all changes so far, in order. */
    public synchronized List<String> steps() {
        return List.copyOf(steps);
    }

    public synchronized void assertNothingOpen() {
        if (!open.isEmpty()) {
            throw new AssertionError("Left open: " + open);
        }
    }

    /** Returns all files outside {@code .filereplication} with their bytes. */
    public synchronized Map<FilePath, byte[]> published() {
        Map<FilePath, byte[]> all = new TreeMap<>();
        names.forEach((name, node) -> {
            if (!node.isDirectory && !name.startsWith(Names.OWN + "/")) {
                all.put(FilePath.of(name), bytes(node));
            }
        });
        return all;
    }

    /** Returns the paths of all files outside {@code .filereplication}. */
    public synchronized List<FilePath> publishedPaths() {
        return names.entrySet().stream()
                .filter(file -> !file.getValue().isDirectory && !file.getKey().startsWith(Names.OWN + "/"))
                .map(file -> FilePath.of(file.getKey()))
                .toList();
    }

    /** Returns the names outside {@code .filereplication} whose last change a power loss can undo. */
    public synchronized List<String> undurablePublishedNames() {
        return undurable.stream()
                .flatMap(List::stream)
                .map(Change::name)
                .filter(name -> !name.startsWith(Names.OWN))
                .toList();
    }

    /** Returns the bytes of a file, or null if there is no such file. The caller must not change them. */
    public synchronized byte @Nullable [] bytes(String name) {
        Node node = names.get(name);
        return node == null || node.isDirectory ? null : bytes(node);
    }

    private static byte[] bytes(Node node) {
        return node.data.length == node.length ? node.data : Arrays.copyOf(node.data, Math.toIntExact(node.length));
    }

    /** Writes a file as another program would. Durable. */
    public synchronized void place(FilePath path, byte[] content) {
        String name = path.value();
        for (int slash = name.indexOf('/'); slash >= 0; slash = name.indexOf('/', slash + 1)) {
            names.putIfAbsent(name.substring(0, slash), new Node(0, true));
        }
        Node file = new Node(freeId("placed " + name), false);
        file.write(content.clone(), 0);
        file.sync();
        names.put(name, file);
    }

    /** Copies a file from {@code backup} with its time, as {@code cp -a} does. It gets another inode. Durable. */
    public synchronized void restore(FilePath path, MemoryDisk backup) {
        String name = path.value();
        place(path, Objects.requireNonNull(backup.bytes(name), name));
        Node copy = Objects.requireNonNull(names.get(name));
        copy.modified = Objects.requireNonNull(backup.names.get(name)).modified;
        copy.sync();
    }

    /** Sets the time of a file, which otherwise depends only on its content. Durable. */
    public synchronized void touch(FilePath path, Instant time) {
        Node file = Objects.requireNonNull(names.get(path.value()));
        file.modified = ChronoUnit.NANOS.between(Instant.EPOCH, time);
        file.sync();
    }

    /** Deletes a file as another program would. Durable. */
    public synchronized void remove(FilePath path) {
        names.remove(path.value());
    }

    /** Flips a bit of a file. Its stamp stays the same. */
    public synchronized void rot(String name, int offset) {
        Node file = Objects.requireNonNull(names.get(name), name);
        file.data = Arrays.copyOf(file.data, Math.max(file.data.length, offset + 1));
        file.data[offset] ^= 1;
        file.durable = file.data;
    }

    public synchronized long inode(FilePath path) {
        return Objects.requireNonNull(names.get(path.value()), path.value()).id;
    }

    public synchronized long inodeOrZero(String name) {
        Node node = names.get(name);
        return node == null ? 0 : node.id;
    }

    @Override
    public InodeReserve inodes() {
        return inodes;
    }

    /** Gives this disk a reserve of inodes that it can never fill. */
    public void lackInodesForReserve() {
        failWhen(StorageException.Kind.NO_ROOM, step -> step.contains(Names.RESERVE + "/"));
        inodes.add(this);
    }

    /** Returns the number of files and directories. A file with several names counts once. */
    public synchronized int usedInodes() {
        return Set.copyOf(names.values()).size();
    }

    /** Fills the disk, so that no file can grow. */
    public synchronized void fill() {
        isFull = true;
    }

    /** Moves all files to another disk with their times, so that they get other inodes. Durable. */
    public synchronized void moveToAnotherDisk() {
        Map<Node, Node> moved = new HashMap<>();
        names.replaceAll((name, node) -> moved.computeIfAbsent(node, old -> {
            Node copy = new Node(old.isDirectory ? 0 : old.id + 1_000_000_007L, old.isDirectory);
            everUsedIds.add(copy.id);
            copy.data = old.data;
            copy.length = old.length;
            copy.modified = old.modified;
            copy.sync();
            return copy;
        }));
        undurable.clear();
    }

    /** Deletes the journal and makes everything else durable. The next process knows no file. */
    public synchronized void loseJournal() {
        names.keySet().removeIf(name -> name.startsWith(Names.OWN + "/journal-"));
        undurable.clear();
        files().forEach(Node::sync);
    }

    /** Fails an fsync of this file or directory. The lost bytes can still be read, but are never written. */
    public synchronized void failSync(String name) {
        Node node = names.get(name);
        if (node != null) {
            node.failSync();
        }
    }

    /** Returns the names in the store's own {@code directory}, such as {@code kept}, and below it. */
    public synchronized List<String> ownNames(String directory) {
        String prefix = Names.OWN + "/" + directory + "/";
        return below(prefix).stream()
                .map(name -> name.substring(prefix.length()))
                .toList();
    }

    private Set<String> below(String prefix) {
        return names.subMap(prefix, prefix + Character.MAX_VALUE).keySet();
    }

    /** Returns the file name of this content of {@code path} in {@code kept/} and {@code partial/}. */
    public static String nameOf(FilePath path, Sha256 sha256) {
        return Names.of(path, sha256);
    }

    // Implementation of Disk

    private void alive() throws StorageException {
        if (dead || steps.size() >= crashAt) {
            dead = true;
            throw new SimulatedCrash("the disk is gone");
        }
        if (closed) {
            throw new StorageException("The disk is closed");
        }
    }

    /** Called before each change. */
    private void step(String step) throws StorageException {
        alive();
        if (steps.size() + 1 >= crashAt) {
            dead = true;
            throw new SimulatedCrash(step);
        }
        if (failing.test(step)) {
            throw new StorageException(failure, "Injected: " + step);
        }
        steps.add(step);
    }

    /** Called before each read. */
    private void question(String question) throws StorageException {
        alive();
        if (failure == StorageException.Kind.FAILED && failing.test(question)) {
            throw new StorageException("Injected: " + question);
        }
    }

    private void changed() {
        Watcher who = watcher;
        if (who != null) {
            who.changed(this);
        }
    }

    private void change(Change... changes) {
        for (Change change : changes) {
            Node after = change.after();
            if (after == null) {
                names.remove(change.name());
            } else {
                names.put(change.name(), after);
            }
        }
        undurable.add(new ArrayList<>(List.of(changes)));
        changed();
    }

    private long freeId(String name) {
        long id = (name.hashCode() & 0xffffffffL) * 1_000 + 1;
        Set<Long> used = everUsedIds.contains(id) ? usedIds() : Set.of();
        while (!everUsedIds.add(id) && used.contains(id)) {
            id++;
        }
        return id;
    }

    private Set<Long> usedIds() {
        Set<Long> used = new HashSet<>();
        names.values().forEach(node -> used.add(node.id));
        for (List<Change> step : undurable) {
            for (Change change : step) {
                if (change.before() != null) {
                    used.add(change.before().id);
                }
            }
        }
        return used;
    }

    private void requireDirectoryAbove(String name) throws StorageException {
        Node above = names.get(Names.directoryOf(name));
        if (above == null || !above.isDirectory) {
            throw new StorageException("There is no directory above " + name);
        }
    }

    private void goneWith(String directory, int until, Map<String, Integer> last) {
        for (int i = 0; i < until; i++) {
            for (Change change : undurable.get(i)) {
                if (change.name().startsWith(directory)) {
                    last.merge(change.name(), i, Math::max);
                }
            }
        }
    }

    private void requireReachable(String name) throws StorageException {
        alive();
        if (unreachable != null && name.startsWith(unreachable + "/")) {
            throw new StorageException("Injected: cannot enter " + unreachable);
        }
    }

    /** Returns {@code name} with the stored spelling of each segment that exists. */
    private String stored(String name) throws StorageException {
        requireReachable(name);
        return spelling(name);
    }

    private String spelling(String name) {
        if (folding == null || names.containsKey(name)) {
            return name;
        }
        String directory = Names.directoryOf(name);
        String wanted = name.toUpperCase(Locale.ROOT);
        return names.keySet().stream()
                .filter(other -> other.toUpperCase(Locale.ROOT).equals(wanted))
                .findAny()
                .orElseGet(() -> spelling(directory) + name.substring(directory.length()));
    }

    @Override
    public synchronized @Nullable UnaryOperator<String> folding() {
        return folding;
    }

    private Node file(String name) throws StorageException {
        Node node = names.get(stored(name));
        if (node == null || node.isDirectory) {
            throw new StorageException("There is no file " + name);
        }
        return node;
    }

    @Override
    public synchronized @Nullable Seen stat(String name) throws StorageException {
        question("stat " + name);
        Node node = names.get(stored(name));
        return node == null ? null : new Seen(node.isDirectory ? Kind.DIRECTORY : Kind.FILE, node.stamp());
    }

    /**
     * Like the real disk, takes an error for a free name, but only in the store's own directory. A switch accepts that
     * risk for its target, whose rename would fail too if the error lasted.
     */
    @Override
    public boolean isFree(String name) throws StorageException {
        try {
            return stat(name) == null;
        } catch (StorageException e) {
            if (!name.startsWith(Names.OWN)) {
                throw e;
            }
            return true;
        }
    }

    @Override
    public boolean mayBeFile(String name) throws StorageException {
        return !isFree(name);
    }

    @Override
    public void requireOwn(String name) {}

    @Override
    public void copyRootAccess(Path directory) {}

    @Override
    public Path resolveOutside(Path target) {
        return target;
    }

    @Override
    public synchronized void requireChangeable(String name, Set<String> writable) throws StorageException {
        alive();
        if (blocked.test(name)) {
            throw new StorageException(StorageException.Kind.IN_THE_WAY, "A link blocks " + name);
        }
    }

    @Override
    public synchronized void admitReaders(String name) throws StorageException {
        requireReachable(name);
    }

    @Override
    public synchronized boolean hasSecondName(String name) throws StorageException {
        Node node = file(name);
        return names.values().stream().filter(other -> other == node).count() > 1;
    }

    @Override
    public synchronized List<String> list(String requested) throws StorageException {
        String directory = stored(requested);
        question("list " + directory);
        requireReachable(directory + "/");
        if (unreadable.test(directory + "/")) {
            throw new StorageException("Injected: list " + directory);
        }
        List<String> found = new ArrayList<>();
        for (String name : below(directory.isEmpty() ? "" : directory + "/")) {
            if (!name.isEmpty() && Names.directoryOf(name).equals(directory)) {
                found.add(name.substring(directory.isEmpty() ? 0 : directory.length() + 1));
            }
        }
        return found;
    }

    @Override
    public synchronized @Nullable Reader read(String requested) throws StorageException {
        String name = stored(requested);
        question("open " + name);
        if (unreadable.test(name)) {
            throw new StorageException("Injected: read " + name);
        }
        Node node = names.get(name);
        return node == null || node.isDirectory ? null : new Reading(name, node);
    }

    @Override
    public synchronized Writer write(String requested) throws StorageException {
        String name = stored(requested);
        Node node = names.get(name);
        if (node == null) {
            requireDirectoryAbove(name);
            step("create " + name);
            node = new Node(freeId(name), false);
            change(new Change(name, null, node));
        }
        if (node.isReadOnly) {
            throw new AssertionError(name + " is read-only, but is opened for writing");
        }
        return new Writing(name, node);
    }

    /** Opens a file as root would, even if it is read-only. */
    public synchronized Writer writeAsRoot(String name) throws StorageException {
        return new Writing(stored(name), file(stored(name)));
    }

    @Override
    public synchronized void makeReadOnly(String name) {
        Node node = names.get(spelling(name));
        if (node != null) {
            node.isReadOnly = true;
        }
    }

    @Override
    public synchronized void link(String requested, String requestedOther) throws StorageException {
        String name = stored(requested);
        String other = stored(requestedOther);
        Node node = file(name);
        requireDirectoryAbove(other);
        if (names.containsKey(other)) {
            throw new StorageException("There is already " + other);
        }
        if (refusesLinks) {
            throw new StorageException(StorageException.Kind.NO_LINKS, "One name for each file");
        }
        step("link " + name + " " + other);
        change(new Change(other, null, node));
    }

    @Override
    public void show(Map<String, String> links, Path directory, Set<String> created) throws StorageException {
        synchronized (this) {
            alive();
        }
        Map<String, byte[]> files = new HashMap<>();
        links.forEach((path, name) -> files.put(path, Objects.requireNonNull(bytes(name), name)));
        CopiedViews.write(directory, created, files);
        viewWatcher.shown(links.keySet());
    }

    @Override
    public synchronized void rename(String requested, String requestedOther) throws StorageException {
        String name = stored(requested);
        String other = stored(requestedOther);
        Node node = file(name);
        requireDirectoryAbove(other);
        Node before = names.get(other);
        if (before != null && before.isDirectory) {
            throw new StorageException(other + " is a directory");
        }
        if (before == node) {
            return;
        }
        step("rename " + name + " " + other);
        change(new Change(name, node, null), new Change(other, before, node));
    }

    @Override
    public synchronized boolean delete(String requested) throws StorageException {
        String name = stored(requested);
        Node node = names.get(name);
        boolean isEmpty = node != null && (!node.isDirectory || list(name).isEmpty());
        if (node != null && isEmpty) {
            step("delete " + name);
            change(new Change(name, node, null));
        }
        return isEmpty;
    }

    @Override
    public synchronized void makeDirectory(String requested) throws StorageException {
        String name = stored(requested);
        Node node = names.get(name);
        if (node != null && node.isDirectory) {
            return;
        }
        if (node != null) {
            throw new StorageException(name + " is a file");
        }
        requireDirectoryAbove(name);
        step("mkdir " + name);
        change(new Change(name, null, new Node(0, true)));
    }

    @Override
    public synchronized void sync(String requested) throws StorageException {
        String name = stored(requested);
        Node node = names.get(name);
        if (node == null) {
            throw new StorageException("There is no " + name);
        }
        Watcher who = watcher;
        if (who != null) {
            who.syncs(this);
        }
        try {
            step("sync " + name);
        } catch (StorageException e) {
            node.failSync();
            throw e;
        }
        if (node.isDirectory) {
            syncNames(name);
        } else {
            node.sync();
        }
    }

    /**
     * Makes the names in this directory durable. A file that was renamed from here keeps its new name in any directory.
     * Other changes can still be lost.
     */
    private void syncNames(String directory) {
        Map<String, Integer> last = new HashMap<>();
        for (int i = 0; i < undurable.size(); i++) {
            for (Change change : undurable.get(i)) {
                boolean isHere = change.isIn(directory);
                if (isHere) {
                    last.put(change.name(), i);
                }
                Node before = change.before();
                if (isHere && change.after() == null && before != null && before.isDirectory) {
                    // Files of a deleted directory do not come back in a new directory with the same name.
                    goneWith(change.name() + "/", i, last);
                }
            }
        }
        if (last.isEmpty()) {
            return;
        }
        // If the old name of a renamed file is gone for good, the new one is durable.
        for (int i = undurable.size() - 1; i >= 0; i--) {
            int at = i;
            List<Change> step = undurable.get(i);
            if (step.size() == 2 && last.getOrDefault(step.get(0).name(), -1) >= at) {
                last.merge(step.get(1).name(), at, Math::max);
            }
        }
        for (int i = 0; i < undurable.size(); i++) {
            List<Change> step = undurable.get(i);
            for (int j = step.size() - 1; j >= 0; j--) {
                if (last.getOrDefault(step.get(j).name(), -1) >= i) {
                    step.remove(j);
                }
            }
        }
        undurable.removeIf(List::isEmpty);
    }

    @Override
    public void syncBytes(String name) throws StorageException {
        sync(name);
    }

    @Override
    public synchronized Space space() throws StorageException {
        alive();
        long used = capacityBytes == UNBOUNDED ? 0 : usedBytes();
        return new Space(Math.max(0, capacityBytes - used), capacityBytes);
    }

    @SuppressWarnings("ReferenceEquality") // The marker has only an identity.
    private long usedBytes() {
        long bytes = 0;
        Object count = new Object();
        for (Node node : names.values()) {
            bytes += node.lastCount == count ? 0 : node.length;
            node.lastCount = count;
        }
        return bytes;
    }

    @Override
    public synchronized void close() {
        closed = true;
    }

    @Override
    public String toString() {
        return "memory disk";
    }

    private static int copy(Node file, ByteBuffer target, long position) {
        if (position >= file.length) {
            return -1;
        }
        int count = (int) Math.min(target.remaining(), file.length - position);
        int known = (int) Math.max(0, Math.min(count, file.data.length - position));
        if (known > 0) {
            target.put(file.data, (int) position, known);
        }
        for (int left = count - known; left > 0; left -= ZEROS.length) {
            target.put(ZEROS, 0, Math.min(left, ZEROS.length));
        }
        return count;
    }

    private final class Reading implements Reader {
        private final String name;
        private final Node file;
        private final FileStamp stamp;

        Reading(String name, Node file) {
            this.name = name;
            this.file = file;
            this.stamp = file.stamp();
            open.add(this);
        }

        @Override
        public FileStamp stamp() {
            return stamp;
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            synchronized (MemoryDisk.this) {
                alive();
                if (!open.contains(this)) {
                    throw new IllegalStateException(name + " is closed");
                }
                if (file == withBadSector) {
                    throw new StorageException("Injected: bad sector in " + name);
                }
                if (beforeRead != null) {
                    beforeRead.run();
                    if (Thread.currentThread().isInterrupted()) {
                        throw new StorageException(StorageException.Kind.INTERRUPTED, "Interrupted: read " + name);
                    }
                }
                return copy(file, target, position);
            }
        }

        @Override
        public boolean link(Path target) throws StorageException {
            throw new StorageException(StorageException.Kind.NO_LINKS, "This disk cannot create the link " + target);
        }

        @Override
        public void close() {
            synchronized (MemoryDisk.this) {
                open.remove(this);
            }
        }

        @Override
        public String toString() {
            return "reading " + name;
        }
    }

    private final class Writing implements Writer {
        private final String name;
        private final Node file;

        Writing(String name, Node file) {
            this.name = name;
            this.file = file;
            open.add(this);
        }

        @Override
        public void bypassCache() {
            synchronized (MemoryDisk.this) {
                uncached.add(name);
            }
        }

        private void requireOpen() throws StorageException {
            alive();
            if (!open.contains(this)) {
                throw new IllegalStateException(name + " is closed");
            }
        }

        @Override
        public long length() {
            synchronized (MemoryDisk.this) {
                return file.length;
            }
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            synchronized (MemoryDisk.this) {
                requireOpen();
                return copy(file, target, position);
            }
        }

        @Override
        public void write(ByteBuffer bytes, long position) throws StorageException {
            synchronized (MemoryDisk.this) {
                requireOpen();
                long more = position + bytes.remaining() - file.length;
                if (more > 0 && (isFull || (capacityBytes < UNBOUNDED && usedBytes() + more > capacityBytes))) {
                    throw new StorageException(
                            StorageException.Kind.NO_ROOM, "No room for " + more + " bytes of " + name);
                }
                step("write " + name + " " + bytes.remaining());
                byte[] copy = new byte[bytes.remaining()];
                bytes.get(copy);
                file.write(copy, position);
                changed();
            }
        }

        @Override
        public void append(ByteBuffer... parts) throws StorageException {
            for (ByteBuffer part : parts) {
                write(part, length());
            }
        }

        @Override
        public void useCache() {}

        @Override
        public void truncate(long length) throws StorageException {
            synchronized (MemoryDisk.this) {
                requireOpen();
                if (length < file.length) {
                    step("truncate " + name + " " + length);
                    file.truncate(length);
                    changed();
                }
            }
        }

        @Override
        public FileStamp sync() throws StorageException {
            synchronized (MemoryDisk.this) {
                requireOpen();
                MemoryDisk.this.sync(name);
                return file.stamp();
            }
        }

        @Override
        public void close() {
            synchronized (MemoryDisk.this) {
                open.remove(this);
            }
        }

        @Override
        public String toString() {
            return "writing " + name;
        }
    }
}
