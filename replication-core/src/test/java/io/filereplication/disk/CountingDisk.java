package io.filereplication.disk;

import io.filereplication.StorageException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** Counts the calls to another disk. The cheaper forms of {@link #stat} and {@link #sync} call these two methods. */
public class CountingDisk implements Disk {
    private final Disk disk;
    private final Map<String, Integer> counts = new TreeMap<>();
    /** Reported instead of the real disk space, unless null. */
    @Nullable
    Space space;

    public CountingDisk(Disk disk) {
        this.disk = disk;
    }

    private synchronized void counted(String call) {
        counts.merge(call, 1, Integer::sum);
    }

    public synchronized int count(String call) {
        return counts.getOrDefault(call, 0);
    }

    synchronized Map<String, Integer> counts() {
        return new TreeMap<>(counts);
    }

    synchronized void forget() {
        counts.clear();
    }

    @Override
    public @Nullable Seen stat(String name) throws StorageException {
        counted("stat");
        return disk.stat(name);
    }

    @Override
    public boolean isFree(String name) throws StorageException {
        return stat(name) == null;
    }

    @Override
    public boolean mayBeFile(String name) throws StorageException {
        return stat(name) != null;
    }

    @Override
    public void requireChangeable(String name, Set<String> writable) throws StorageException {
        disk.requireChangeable(name, writable);
    }

    @Override
    public void requireOwn(String name) throws StorageException {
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
    public Path resolveOutside(Path target) throws StorageException {
        return disk.resolveOutside(target);
    }

    @Override
    public InodeReserve inodes() {
        return disk.inodes();
    }

    @Override
    public boolean hasSecondName(String name) throws StorageException {
        counted("hasSecondName");
        return disk.hasSecondName(name);
    }

    @Override
    public List<String> list(String directory) throws StorageException {
        counted("list");
        return disk.list(directory);
    }

    @Override
    public @Nullable Reader read(String name) throws StorageException {
        counted("read");
        return disk.read(name);
    }

    @Override
    public Writer write(String name) throws StorageException {
        counted("write");
        return disk.write(name);
    }

    @Override
    public void link(String name, String other) throws StorageException {
        counted("link");
        disk.link(name, other);
    }

    @Override
    public void makeReadOnly(String name) {
        disk.makeReadOnly(name);
    }

    @Override
    public void show(Map<String, String> links, Path directory, Set<String> created) throws StorageException {
        disk.show(links, directory, created);
    }

    @Override
    public void rename(String name, String other) throws StorageException {
        counted("rename");
        disk.rename(name, other);
    }

    @Override
    public boolean delete(String name) throws StorageException {
        counted("delete");
        return disk.delete(name);
    }

    @Override
    public void makeDirectory(String name) throws StorageException {
        counted("makeDirectory");
        disk.makeDirectory(name);
    }

    @Override
    public void sync(String name) throws StorageException {
        counted("sync");
        disk.sync(name);
    }

    @Override
    public void syncBytes(String name) throws StorageException {
        sync(name);
    }

    @Override
    public Space space() throws StorageException {
        counted("space");
        return space == null ? disk.space() : space;
    }

    @Override
    public void close() {
        disk.close();
    }
}
