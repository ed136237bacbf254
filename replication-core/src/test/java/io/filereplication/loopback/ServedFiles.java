package io.filereplication.loopback;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.store.LocalFiles;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** The files of a serving node in memory. A test can corrupt files and delay reads. Counts open files. */
public final class ServedFiles {
    private final Map<Name, Copy> copies = new ConcurrentHashMap<>();
    private final List<FilePath> doubted = new CopyOnWriteArrayList<>();
    private Reading reading = (path, position) -> {};
    private final AtomicInteger open = new AtomicInteger();
    private final LocalFiles files = (LocalFiles)
            Proxy.newProxyInstance(LocalFiles.class.getClassLoader(), new Class<?>[] {LocalFiles.class}, this::call);

    /** One content of a path. */
    private record Name(FilePath path, Sha256 sha256) {
        static Name of(FileEntry entry) {
            return new Name(entry.path(), entry.sha256());
        }
    }

    /** Runs before each read. */
    @FunctionalInterface
    public interface Reading {
        void before(FilePath path, long position) throws StorageException;
    }

    /** Handles the methods that a server calls. Other methods fail. */
    private @Nullable Object call(Object proxy, Method method, Object[] arguments) {
        if (method.getName().equals("open")) {
            return open(new Name((FilePath) arguments[0], (Sha256) arguments[1]), (long) arguments[2]);
        }
        if (method.getName().equals("doubt")) {
            doubted.add((FilePath) arguments[0]);
            return null;
        }
        if (method.getName().equals("cannotRelay")) {
            return false;
        }
        if (method.getName().equals("arrival")) {
            return null;
        }
        throw new UnsupportedOperationException("A server does not call " + method);
    }

    /** Returns these files for the server. */
    public LocalFiles files() {
        return files;
    }

    /** Stores {@code content} as the verified bytes of {@code entry}. */
    public void put(FileEntry entry, byte[] content) {
        copies.put(Name.of(entry), new Copy(content.clone(), SampleFiles.digests(content)));
    }

    /** Stores {@code rotten} bytes with the digests of the right bytes, like a corrupt disk. */
    public void putRotten(FileEntry entry, byte[] content, byte[] rotten) {
        copies.put(Name.of(entry), new Copy(rotten.clone(), SampleFiles.digests(content)));
    }

    public void remove(FileEntry entry) {
        copies.remove(Name.of(entry));
    }

    public void onRead(Reading hook) {
        this.reading = hook;
    }

    /** Requires a new verification before the file is served again. */
    public void doubt(FileEntry entry) {
        doubted.add(entry.path());
    }

    public List<FilePath> doubted() {
        return List.copyOf(doubted);
    }

    /** Ends the doubt about a file, like a successful verification. */
    public void verified(FileEntry entry) {
        doubted.remove(entry.path());
    }

    public int openFiles() {
        return open.get();
    }

    private LocalFiles.Opening open(Name name, long sizeBytes) {
        Copy copy = copies.get(name);
        if (copy == null || copy.digests.sizeBytes() != sizeBytes) {
            return new LocalFiles.Opening.NotHere();
        }
        if (doubted.contains(name.path())) {
            return new LocalFiles.Opening.NotReady();
        }
        open.incrementAndGet();
        return new LocalFiles.Opening.Opened(new MemoryFile(name.path(), copy));
    }

    private static final class Copy {
        private final byte[] content;
        private final PrefixDigests digests;

        Copy(byte[] content, PrefixDigests digests) {
            this.content = content;
            this.digests = digests;
        }
    }

    private final class MemoryFile implements OpenFile {
        private final FilePath path;
        private final Copy copy;
        private boolean closed;

        MemoryFile(FilePath path, Copy copy) {
            this.path = path;
            this.copy = copy;
        }

        @Override
        public FilePath path() {
            return path;
        }

        @Override
        public PrefixDigests digests() {
            return copy.digests;
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            reading.before(path, position);
            int count = (int) Math.min(target.remaining(), copy.content.length - position);
            if (count <= 0) {
                return -1;
            }
            target.put(copy.content, (int) position, count);
            return count;
        }

        @Override
        public void close() {
            open.addAndGet(closed ? 0 : -1);
            closed = true;
        }
    }
}
