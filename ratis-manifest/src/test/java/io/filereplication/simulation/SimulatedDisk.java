package io.filereplication.simulation;

import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.InodeReserve;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.store.StoreControls;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * One life's way to its node's disk. Every call is a step, takes time, and may fail before or after it was done. At
 * each of them the process may die.
 */
final class SimulatedDisk implements Disk {
    static final String READ_ONLY_ERROR = "Injected: Read-only file system";

    private static final long SECOND = 1_000_000_000L;
    private static final String OWN = FilePath.RESERVED_SEGMENT + "/";
    private static final String PARTIAL = OWN + "partial/";
    private static final String JOURNAL = OWN + "journal-";
    private static final String KEPT = OWN + "kept/";
    private static final long MAX_USUAL = 2_000_000;
    /**
     * A simulated node syncs its files one by one. Behind links, the disk is faster, so that it does not limit a tree.
     */
    private static final int FASTER = 20;

    private static final long MAX_SLOW = 8_000_000_000L;

    private final Kernel kernel;
    private final Faults faults;
    private final SimulatedNode node;
    private final MemoryDisk disk;
    /**
     * The names that a task has just linked to another kept file, or to a path that was replaced during the call. It
     * deletes a link to a file that it did not mean.
     */
    private final Map<String, Task> unconfirmed = new HashMap<>();

    SimulatedDisk(SimulatedNode node) {
        this.node = node;
        this.kernel = node.world().kernel();
        this.faults = node.world().faults();
        this.disk = node.disk();
    }

    /** A state that lasts, unlike the faults of single calls. */
    enum Condition {
        HEALTHY,
        /** Each fsync takes up to a second. */
        SLOW,
        /** No call returns. */
        HANGING,
        /** No file can be opened or read. */
        UNREADABLE,
        READ_ONLY
    }

    /** A small durable write, as the probe of a real node makes it. */
    void probe() throws StorageException {
        change("sync", "probe", () -> {});
    }

    private void suffer(String what, boolean changes) throws StorageException {
        while (node.condition() == Condition.HANGING) {
            lose(SECOND);
        }
        if (node.condition() == Condition.SLOW && what.equals("sync")) {
            lose(faults.between(SECOND / 10, SECOND));
        } else if (node.condition() == Condition.READ_ONLY && changes) {
            faults.felt(FaultKind.STORAGE_ERROR, node);
            throw new StorageException(READ_ONLY_ERROR);
        } else if (node.condition() == Condition.UNREADABLE && (what.equals("open") || what.equals("read"))) {
            faults.felt(FaultKind.STORAGE_ERROR, node);
            throw new StorageException("Injected: Input/output error");
        }
    }

    /** A call to the medium. */
    private interface Call<T> {
        T run() throws StorageException;
    }

    /** A call that returns nothing. */
    private interface Change {
        void run() throws StorageException;
    }

    private void change(String what, String name, Change change) throws StorageException {
        var _ = call(what, name, true, () -> {
            change.run();
            return true;
        });
    }

    private <T> T read(String what, String name, Call<T> call) throws StorageException {
        return call(what, name, false, call);
    }

    private int readBytes(String name, ByteBuffer target, Call<Integer> call) throws StorageException {
        int count = read("read", name, () -> {
            failIfInterrupted(name);
            return call.run();
        });
        if (count > 0 && node.misreads() && !name.startsWith(JOURNAL)) {
            int last = target.position() - 1;
            target.put(last, (byte) (target.get(last) ^ 1));
        }
        return count;
    }

    private <T> T call(String what, String name, boolean changes, Call<T> call) throws StorageException {
        kernel.step(what, name.hashCode());
        if (changes && !what.equals("delete") && !unconfirmed.isEmpty()) {
            unconfirmed.values().remove(kernel.current());
        }
        takeTime();
        suffer(what, changes);
        if (node.process().hasEnded()) {
            throw new ProcessEndedError(node.toString());
        }
        if (changes && kernel.trace().isHeard()) {
            kernel.trace().comment("    " + node + " " + what + " " + name);
        }
        if (changes && name.startsWith(JOURNAL)) {
            node.journalFailed(true); // until a sync has succeeded
        }
        if (changes && node.crashesNow()) {
            return crashWithin(call);
        }
        boolean late = faults.below(2) == 0;
        boolean fails = faults.happens(FaultKind.STORAGE_ERROR);
        if (fails && !(late && changes)) {
            faults.felt(FaultKind.STORAGE_ERROR, node);
            throw new StorageException("Injected: " + what + " " + name);
        }
        T result = call.run();
        if (fails) {
            faults.felt(FaultKind.STORAGE_ERROR, node);
            if (result instanceof Writer handle) {
                handle.close();
            }
            throw new StorageException("Injected after it was done: " + what + " " + name);
        }
        return result;
    }

    private void failIfInterrupted(String name) throws StorageException {
        if (Thread.currentThread().isInterrupted()) {
            faults.felt(FaultKind.INTERRUPTED, node);
            throw new StorageException(StorageException.Kind.INTERRUPTED, "Interrupted: " + name);
        }
    }

    private void takeTime() {
        if (faults.happens(FaultKind.SLOW_STORAGE)) {
            faults.felt(FaultKind.SLOW_STORAGE, node);
            lose(faults.between(MAX_USUAL, MAX_SLOW));
        } else if (faults.below(4) == 0) {
            lose(faults.between(1, node.world().variant().hasSmallLimits() ? MAX_USUAL : MAX_USUAL / FASTER));
        }
    }

    private void lose(long nanos) {
        node.losesTimeUntil(kernel.now() + nanos);
        kernel.pause(nanos);
    }

    /** The process dies right before the change or right behind it. */
    private <T> T crashWithin(Call<T> call) {
        if (faults.below(2) == 0) {
            try {
                var _ = call.run();
            } catch (StorageException e) {
                kernel.trace().comment("failed while the process died: " + e.getMessage());
            }
        }
        node.die();
        throw new ProcessEndedError(node.toString());
    }

    /** Somebody may look at this path and see something else now. */
    private void nameChanged(String name) {
        if (!name.startsWith(OWN)) {
            node.nameChanged(FilePath.of(name));
        }
    }

    @Override
    public @Nullable Seen stat(String name) throws StorageException {
        return read("stat", name, () -> disk.stat(name));
    }

    @Override
    public boolean isFree(String name) throws StorageException {
        return read("stat", name, () -> disk.isFree(name));
    }

    @Override
    public boolean mayBeFile(String name) throws StorageException {
        return read("stat", name, () -> disk.mayBeFile(name));
    }

    @Override
    public void requireChangeable(String name, Set<String> writable) throws StorageException {
        if (node.isBlocked(FilePath.of(name))) {
            faults.felt(FaultKind.PATH_BLOCKED, node);
            throw new StorageException(StorageException.Kind.IN_THE_WAY, "Injected: a link blocks " + name);
        }
    }

    @Override
    public void requireOwn(String name) {
        disk.requireOwn(name);
    }

    @Override
    public void admitReaders(String name) throws StorageException {
        disk.admitReaders(name);
    }

    @Override
    public @Nullable UnaryOperator<String> folding() {
        return disk.folding();
    }

    @Override
    public void copyRootAccess(Path directory) {
        disk.copyRootAccess(directory);
    }

    @Override
    public Path resolveOutside(Path target) {
        return disk.resolveOutside(target);
    }

    @Override
    public InodeReserve inodes() {
        return disk.inodes();
    }

    @Override
    public boolean hasSecondName(String name) throws StorageException {
        return read("names", name, () -> disk.hasSecondName(name));
    }

    @Override
    public List<String> list(String directory) throws StorageException {
        if (PARTIAL.equals(directory + "/")) {
            node.world().promises().searchesGarbage(node);
        }
        try {
            return read("list", directory, () -> disk.list(directory));
        } catch (StorageException e) {
            if (!directory.startsWith(Names.OWN)) {
                node.world().checks().listFailed(node);
            }
            throw e;
        }
    }

    @Override
    public @Nullable Reader read(String name) throws StorageException {
        return read("open", name, () -> {
            Reader handle = disk.read(name);
            return handle == null ? null : new Reading(name, handle);
        });
    }

    @Override
    public Writer write(String name) throws StorageException {
        return call("open to write", name, true, () -> {
            requireInode(name);
            return new Writing(name, disk.write(name));
        });
    }

    private void requireInode(String name) throws StorageException {
        if (node.freeInodes() == 0 && disk.stat(name) == null) {
            faults.felt(FaultKind.DISK_FULL, node);
            throw new StorageException(StorageException.Kind.NO_ROOM, "Injected: no inode for " + name);
        }
    }

    @Override
    public void link(String name, String other) throws StorageException {
        long meant = disk.inodeOrZero(name);
        giveName("link", name, other, () -> {
            if (node.world().variant().makesRoomFirst() && !name.startsWith(OWN)) {
                disk.rename(name, other);
                nameChanged(name);
            } else {
                disk.link(name, other);
            }
            if (other.startsWith(KEPT) && (name.startsWith(KEPT) || disk.inodeOrZero(other) != meant)) {
                unconfirmed.put(other, kernel.current());
            }
            if (!name.startsWith(OWN) && other.startsWith(KEPT)) {
                node.world().checks().linked(node, name, other.substring(KEPT.length()));
            }
        });
    }

    private void giveName(String what, String name, String other, Change change) throws StorageException {
        boolean[] done = {false};
        try {
            change(what, name + " " + other, () -> {
                change.run();
                nameChanged(other);
                done[0] = true;
            });
        } catch (StorageException e) {
            if (done[0] && !other.startsWith(OWN)) {
                // The store may find out that it was done. If the disk fails once more, nobody can know whose the file
                // is.
                node.unrecorded().add(FilePath.of(other));
            }
            throw e;
        }
    }

    @Override
    public void show(Map<String, String> links, Path directory, Set<String> created) throws StorageException {
        node.showView(directory, created, read("show", "", () -> {
            if (!node.hasLinks() && !links.isEmpty()) {
                throw new StorageException(StorageException.Kind.NO_LINKS, "One name for each file");
            }
            Map<String, byte[]> files = new TreeMap<>();
            for (Map.Entry<String, String> link : links.entrySet()) {
                byte[] bytes = disk.bytes(link.getValue());
                if (bytes == null) {
                    throw new StorageException("There is no file " + link.getValue());
                }
                files.put(link.getKey(), bytes);
            }
            return files;
        }));
    }

    @Override
    public void makeReadOnly(String name) {
        disk.makeReadOnly(name);
    }

    @Override
    public void rename(String name, String other) throws StorageException {
        giveName("rename", name, other, () -> {
            if (node.world().variant().failsRename(other)) {
                faults.felt(FaultKind.STORAGE_ERROR, node);
                throw new StorageException("Injected: rename " + name);
            }
            byte[] trashed = other.startsWith(OWN + "trash/") ? disk.bytes(name) : null;
            disk.rename(name, other);
            if (name.startsWith(PARTIAL) && other.startsWith(KEPT)) {
                node.world().checks().copied(node, other.substring(KEPT.length()));
            }
            if (trashed != null) {
                node.world().checks().keptFileDeleted(node, name.substring(KEPT.length()), trashed);
            }
            nameChanged(name);
        });
    }

    @Override
    public boolean delete(String name) throws StorageException {
        Life life = node.life();
        if (node.world().variant().forgetsDirectoriesEarly()
                && !name.startsWith(OWN)
                && life != null
                && life.switching() != null) {
            StoreControls.forgetTooEarly(life.store(), Names.directoryOf(name));
        }
        return call("delete", name, true, () -> {
            byte[] before = name.startsWith(KEPT) ? disk.bytes(name) : null;
            boolean isGone = disk.delete(name);
            if (before != null && unconfirmed.remove(name) != kernel.current()) {
                node.world().checks().keptFileDeleted(node, name.substring(KEPT.length()), before);
            } else if (name.startsWith(PARTIAL)) {
                node.partialDeleted(name.substring(PARTIAL.length()));
            } else if (isGone && name.startsWith(JOURNAL) && hasSuccessor(name)) {
                node.world().checks().compacted(node);
            }
            nameChanged(name);
            return isGone;
        });
    }

    private boolean hasSuccessor(String journal) {
        return disk.inodeOrZero(JOURNAL + (Long.parseLong(journal.substring(JOURNAL.length())) + 1)) != 0;
    }

    @Override
    public void makeDirectory(String name) throws StorageException {
        Life life = node.life();
        if (life != null && name.startsWith(OWN + "trash")) {
            var _ = node.world().promises().noticeEvictions(life); // they are not part of the syncs that follow
        }
        change("make directory", name, () -> {
            requireInode(name);
            disk.makeDirectory(name);
        });
    }

    @Override
    public void sync(String name) throws StorageException {
        Life life = node.life();
        if (life != null && name.startsWith(OWN + "trash/")) {
            node.world().promises().trashChanged(life);
        }
        try {
            change("sync", name, () -> {
                if (node.world().variant().syncs(name)) {
                    disk.sync(name);
                }
            });
            if (name.startsWith(JOURNAL)) {
                node.journalFailed(false);
            }
        } catch (StorageException e) {
            disk.failSync(name);
            throw e;
        }
    }

    @Override
    public void syncBytes(String name) throws StorageException {
        sync(name);
    }

    @Override
    public Space space() throws StorageException {
        Space space = read("space", "", disk::space);
        if (node.isFull()) {
            faults.felt(FaultKind.DISK_FULL, node);
            return new Space(0, space.totalBytes());
        }
        long free = Math.max(0, space.freeBytes() - node.foreignBytes());
        return free > node.maxFreeBytes()
                ? new Space(node.maxFreeBytes(), node.maxFreeBytes())
                : new Space(free, space.totalBytes());
    }

    @Override
    public void close() {
        disk.close();
    }

    @Override
    public String toString() {
        return "disk of " + node.id();
    }

    private final class Reading implements Reader {
        private final String name;
        private final Reader handle;

        Reading(String name, Reader handle) {
            this.name = name;
            this.handle = handle;
        }

        @Override
        public FileStamp stamp() {
            return handle.stamp();
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            if (node.isSlowToVerify() && faults.below(2) == 0) {
                lose(faults.between(1, MAX_SLOW / 2));
            }
            return readBytes(name, target, () -> handle.read(target, position));
        }

        /** The link is a view with one file, whose name is empty. */
        @Override
        public boolean link(Path target) throws StorageException {
            if (!node.hasLinks()) {
                throw new StorageException(StorageException.Kind.NO_LINKS, "One name for each file");
            }
            Seen seen = disk.stat(name);
            if (seen == null || !seen.stamp().equals(stamp())) {
                return false;
            }
            node.showView(target, new HashSet<>(), Map.of("", disk.bytes(name)));
            return true;
        }

        @Override
        public void close() {
            handle.close();
        }
    }

    private final class Writing implements Writer {
        private final String name;
        private final Writer handle;

        Writing(String name, Writer handle) {
            this.name = name;
            this.handle = handle;
        }

        @Override
        public long length() {
            return handle.length();
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            return readBytes(name, target, () -> handle.read(target, position));
        }

        @Override
        public void write(ByteBuffer bytes, long position) throws StorageException {
            change("write", name, () -> {
                failIfInterrupted(name);
                if (node.isFull() && position + bytes.remaining() > handle.length()) {
                    faults.felt(FaultKind.DISK_FULL, node);
                    throw new StorageException(StorageException.Kind.NO_ROOM, "Injected: no room for " + name);
                }
                if (bytes.remaining() > 0 && faults.happens(FaultKind.SHORT_WRITE)) {
                    handle.write(bytes.slice(bytes.position(), faults.below(bytes.remaining())), position);
                    faults.felt(FaultKind.SHORT_WRITE, node);
                    throw new StorageException("Injected: a short write to " + name);
                }
                handle.write(bytes, position);
            });
        }

        @Override
        public void append(ByteBuffer... parts) throws StorageException {
            for (ByteBuffer part : parts) {
                write(part, length());
            }
        }

        @Override
        public void bypassCache() {
            handle.bypassCache();
        }

        @Override
        public void useCache() {
            handle.useCache();
        }

        @Override
        public void truncate(long length) throws StorageException {
            change("truncate", name, () -> handle.truncate(length));
        }

        @Override
        public FileStamp sync() throws StorageException {
            SimulatedDisk.this.sync(name);
            return Objects.requireNonNull(disk.stat(name), name).stamp();
        }

        @Override
        public void close() {
            handle.close();
        }
    }
}
