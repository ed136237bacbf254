package io.filereplication.loopback;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.store.FileSource;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

/** The files of a serving node in memory. A test can corrupt files and delay reads. Counts open files. */
public final class ServedFiles implements FileSource {
    private final Map<Name, Copy> copies = new ConcurrentHashMap<>();
    private final List<FilePath> doubted = new CopyOnWriteArrayList<>();
    private Reading reading = (path, position) -> {};
    private final AtomicInteger open = new AtomicInteger();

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

    @Override
    public void doubt(FilePath path, Sha256 sha256) {
        doubted.add(path);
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

    @Override
    public FileSource.Opening open(FilePath path, Sha256 sha256, long sizeBytes) {
        Copy copy = copies.get(new Name(path, sha256));
        if (copy == null || copy.digests.sizeBytes() != sizeBytes) {
            return new FileSource.Opening.NotHere();
        }
        if (doubted.contains(path)) {
            return new FileSource.Opening.NotReady();
        }
        open.incrementAndGet();
        return new FileSource.Opening.Opened(new MemoryFile(path, copy));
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
