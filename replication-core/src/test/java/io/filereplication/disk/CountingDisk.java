package io.filereplication.disk;

import io.filereplication.StorageException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** Counts the calls to another disk. */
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
    public Space space() throws StorageException {
        counted("space");
        return space == null ? disk.space() : space;
    }

    @Override
    public void close() {
        disk.close();
    }
}
