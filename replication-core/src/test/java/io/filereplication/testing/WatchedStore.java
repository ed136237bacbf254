package io.filereplication.testing;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.PartialFile;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PendingFile;
import io.filereplication.store.PullStore;
import io.filereplication.store.PutFile;
import io.filereplication.store.Store;
import io.filereplication.store.StoreHost;
import io.filereplication.store.StoreHost.Wanted;
import io.filereplication.time.Scheduler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The real store on a disk in memory. A test can observe each call that does I/O, make the call fail, and change files
 * without the store. Only {@link #files()} is thread-safe.
 */
public final class WatchedStore implements AutoCloseable {
    private static final GroupId GROUP = GroupId.of("00000000-0000-0000-0000-00000000a1b2");
    private static final FilePath FILLING = FilePath.of("somebody's/large file");

    public final MemoryDisk disk;
    /** Called before each method of {@link LocalFiles} that does I/O, with the name of the method. */
    public Consumer<String> hook = method -> {};
    /** Exceptions by method name. The next call of the method throws its exception and does nothing else. */
    public final Map<String, StorageException> failures = new HashMap<>();
    /** Files that were verified, in order. */
    public final List<FileVersion> verified = new ArrayList<>();

    private final MapManifest manifest;
    private final Store store;
    private final LocalFiles files;
    private final List<PendingFile> puts = new ArrayList<>();

    /** Opens the store on {@code disk}, like a new process. */
    public WatchedStore(
            MemoryDisk disk, MapManifest manifest, Wanted wanted, Scheduler scheduler, InstantSource clock) {
        this.disk = disk;
        this.manifest = manifest;
        StoreHost host = new StoreHost(GROUP, NodeId.of("self"), manifest, wanted, this::endRound, scheduler, clock);
        this.store = possible(() -> Store.open(disk, host, Store.MAX_PUTS));
        this.files = (LocalFiles) Proxy.newProxyInstance(
                LocalFiles.class.getClassLoader(), new Class<?>[] {LocalFiles.class}, this::call);
    }

    private CompletableFuture<?> endRound(long round) {
        if (manifest.round() == round) {
            manifest.round(round + 1);
        }
        return CompletableFuture.completedFuture(null);
    }

    private @Nullable Object call(Object proxy, Method method, Object @Nullable [] arguments) throws Throwable {
        String name = method.getName();
        if (method.getExceptionTypes().length > 0
                || List.of("keep", "publish", "change").contains(name)
                || (name.equals("promise") && arguments != null && !List.of().equals(arguments[0]))) {
            hook.accept(name);
            StorageException failure = failures.remove(name);
            if (arguments != null && name.equals("verify")) {
                verified.add(((FileEntry) arguments[0]).version());
            }
            if (failure != null) {
                throw failure;
            }
        }
        try {
            return method.invoke(store, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }

    /** Returns the store for the code under test. */
    public LocalFiles files() {
        return files;
    }

    // Changes that a test makes before or behind the store.

    /** Publishes a file as an earlier process would. The manifest stays the same. */
    public void has(FileEntry entry, byte[] content) {
        FileEntry registered = manifest.get(entry.path());
        long applied = manifest.appliedIndex();
        manifest.put(entry);
        manifest.applyUpTo(Math.max(applied, entry.lsn().index()));
        PullStore.Outcome outcome = possible(() -> {
            store.opened();
            PartialFile file = store.receive(entry);
            PrefixDigests known = file.digests();
            if (known == null) {
                file.truncate(0);
                file.append(ByteBuffer.wrap(content));
            }
            var _ = store.keep(List.of(new PullStore.Whole(file, known == null ? digests(content) : known)));
            return store.publish(List.of(entry)).files().get(0);
        });
        if (outcome.result() != PullStore.Result.PUBLISHED) {
            throw new AssertionError(entry + ": " + outcome);
        }
        manifest.applyUpTo(applied);
        if (registered == null) {
            manifest.remove(entry.path());
        } else {
            manifest.put(registered);
        }
    }

    private static PrefixDigests digests(byte[] content) {
        PrefixHasher hasher = new PrefixHasher();
        hasher.update(ByteBuffer.wrap(content));
        return hasher.digests();
    }

    /** Stores these bytes as a partial file, like an interrupted fetch. */
    public void received(FileEntry entry, byte[] bytes) {
        possible(() -> {
            try (PartialFile file = store.receive(entry)) {
                file.truncate(0);
                file.append(ByteBuffer.wrap(bytes));
            }
            return true;
        });
    }

    /** Puts a file without registering it. The file is kept until it or this store is closed. */
    public PendingFile put(FilePath path, byte[] content) {
        return possible(() -> {
            try (PutFile put = store.beginPut(path, content.length)) {
                put.write(ByteBuffer.wrap(content));
                PendingFile kept = put.finish();
                kept.sync();
                puts.add(kept);
                return kept;
            }
        });
    }

    /** Writes a file as another program would. */
    public void write(FilePath path, byte[] content) {
        disk.place(path, content);
    }

    /** Fills a disk of limited size, as another program would. */
    public void fill() {
        write(FILLING, new byte[Math.toIntExact(possible(disk::space).freeBytes())]);
    }

    /** Undoes {@link #fill}. */
    public void makeRoom() {
        disk.remove(FILLING);
    }

    /** Flips a bit of a file. Its stamp stays the same. */
    public void rot(FilePath path) {
        disk.rot(path.value(), 0);
    }

    // Files on the disk

    /** Returns the bytes that readers see at the path, or null. */
    public byte @Nullable [] read(FilePath path) {
        return disk.bytes(path.value());
    }

    /** Returns the names of partial files. */
    public List<String> partial() {
        return possible(() -> disk.list(FilePath.RESERVED_SEGMENT + "/partial"));
    }

    /** Returns the names of kept files. */
    public List<String> kept() {
        return possible(() -> disk.list(FilePath.RESERVED_SEGMENT + "/kept"));
    }

    /** Closes the store and checks that nothing on the disk is open. Idempotent. */
    @Override
    public void close() {
        puts.forEach(PendingFile::close);
        store.close();
        disk.assertNothingOpen();
    }

    private interface Step<T> {
        T run() throws StorageException;
    }

    /** Runs a step that must not fail. */
    private static <T> T possible(Step<T> step) {
        try {
            return step.run();
        } catch (StorageException e) {
            throw new AssertionError(e);
        }
    }
}
