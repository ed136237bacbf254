package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.DigestStore;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.store.KeptFiles.Kept;
import io.filereplication.store.LocalFiles.Whole;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Writes files from peers to {@code partial/}. Thread-safe. */
final class Receiver {
    private static final Logger LOG = LoggerFactory.getLogger(Receiver.class);

    private final StoreParts parts;
    private final Disk disk;
    private final KeptFiles kept;
    private final DigestStore digests;
    private final Collector collector;
    private final Contents contents;

    Receiver(StoreParts parts, Contents contents) {
        this.parts = parts;
        this.disk = parts.disk();
        this.kept = parts.kept();
        this.digests = parts.digests();
        this.collector = parts.collector();
        this.contents = contents;
    }

    /** See {@link LocalFiles#receive}. */
    PartialFile receive(FileEntry entry) throws StorageException {
        String name = Names.of(entry);
        if (!collector.begin(name)) {
            throw new StorageException(StorageException.Kind.BUSY, entry.version() + " is being received already");
        }
        ReceivedFile file = null;
        try {
            file = new ReceivedFile(entry, name);
            file.open();
            return file;
        } finally {
            if (file == null || !file.isOpen) {
                collector.written(name);
            }
        }
    }

    /** See {@link LocalFiles#keep}. */
    List<Optional<StorageException>> keep(List<Whole> files) {
        try {
            List<Keeping> all = files.stream().map(Keeping::new).toList();
            parts.host().scheduler().forEach(all, Keeping::keep);
            return all.stream().map(file -> file.failure).toList();
        } finally {
            files.forEach(file -> file.file().close());
        }
    }

    /** A complete file that is being made durable. */
    private static final class Keeping {
        private final ReceivedFile file;
        private final PrefixDigests content;
        private Optional<StorageException> failure = Optional.empty();

        Keeping(Whole whole) {
            if (!(whole.file() instanceof ReceivedFile receiving) || !receiving.isOpen()) {
                throw new IllegalArgumentException(whole.file() + " is not open here");
            }
            if (!receiving
                            .entry()
                            .hasContent(whole.digests().whole(), whole.digests().sizeBytes())
                    || receiving.length() != whole.digests().sizeBytes()) {
                throw new IllegalArgumentException(receiving + " with " + receiving.length() + " bytes and digest "
                        + whole.digests().whole() + " is not " + receiving.entry());
            }
            this.file = receiving;
            this.content = whole.digests();
        }

        void keep() {
            try {
                file.keep(content);
            } catch (StorageException e) {
                failure = Optional.of(e);
            }
        }
    }

    /** A file that is being received from a peer. */
    final class ReceivedFile implements PartialFile {
        private final FileEntry entry;
        private final String name;
        /** The kept file, once the file is complete. */
        private @Nullable Kept whole;

        private @Nullable PrefixDigests wholeDigests;
        private Disk.@Nullable Writer out;
        private SpaceReservations.@Nullable Reservation reserved;
        private boolean isOpen;

        ReceivedFile(FileEntry entry, String name) {
            this.entry = entry;
            this.name = name;
        }

        void open() throws StorageException {
            Kept found = kept.use(name);
            if (found != null) {
                try {
                    wholeDigests = contents.digestsOf(found, entry.path(), entry.sha256());
                } finally {
                    if (wholeDigests == null) {
                        kept.release(found);
                    }
                }
                whole = wholeDigests == null ? null : found;
            }
            if (whole == null) {
                // Reserve first, so that a rejected file leaves no trace.
                SpaceReservations.Reservation reservation = parts.reserve(missingBytes());
                try {
                    out = parts.writeback().write(Names.inPartial(name));
                    if (out.length() > entry.sizeBytes()) {
                        out.truncate(0);
                    }
                    reserved = reservation;
                } finally {
                    if (reserved == null) {
                        reservation.close();
                        closeFile();
                    }
                }
            }
            isOpen = true;
        }

        /** Returns the bytes to reserve. Skips the stat for small files, because reserving too much for a moment is cheaper. */
        private long missingBytes() throws StorageException {
            Seen seen = entry.sizeBytes() <= PrefixDigests.CHUNK_BYTES ? null : disk.stat(Names.inPartial(name));
            long here = seen == null ? 0 : seen.stamp().sizeBytes();
            return here > entry.sizeBytes() ? entry.sizeBytes() : entry.sizeBytes() - here;
        }

        boolean isOpen() {
            return isOpen;
        }

        @Override
        public FileEntry entry() {
            return entry;
        }

        @Override
        public @Nullable PrefixDigests digests() {
            return wholeDigests;
        }

        private Disk.Writer out() {
            if (!isOpen) {
                throw new IllegalStateException(this + " is closed");
            }
            return Objects.requireNonNull(out, "the file is whole");
        }

        @Override
        public long length() {
            return whole == null ? out().length() : entry.sizeBytes();
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            return out().read(target, position);
        }

        @Override
        public void append(ByteBuffer... bytes) throws StorageException {
            Objects.requireNonNull(reserved, "reserved").use(PartialFile.remaining(bytes));
            out().append(bytes);
        }

        @Override
        public void truncate(long length) throws StorageException {
            out().truncate(length);
        }

        /** Turns the verified bytes into a kept file. Deletes them if they cannot be made durable. */
        private void keep(PrefixDigests found) throws StorageException {
            Kept known = whole;
            if (known != null && known.stamp() == null) {
                throw new StorageException(
                        "The kept copy of " + entry.version() + " may be corrupt and will be hashed again");
            }
            if (known != null) {
                return;
            }
            try (Disk.Writer written = out()) {
                FileStamp stamp = written.sync();
                digests.save(found);
                whole = kept.add(name, name, entry.path(), stamp);
                wholeDigests = found;
            } catch (StorageException e) {
                disk.deleteAfter(e, Names.inPartial(name));
                throw e;
            }
        }

        @Override
        public void discard() throws StorageException {
            if (isOpen) {
                try {
                    if (whole == null) {
                        out().close();
                        disk.delete(Names.inPartial(name));
                    }
                } finally {
                    close();
                }
            }
        }

        @Override
        public void close() {
            if (!isOpen) {
                return;
            }
            isOpen = false;
            closeFile();
            if (reserved != null) {
                reserved.close();
            }
            if (whole != null) {
                kept.release(whole);
            }
            collector.written(name);
        }

        /** Closes the partial file. Deletes an empty one: no later attempt needs it. */
        private void closeFile() {
            if (out == null) {
                return;
            }
            out.close();
            if (out.length() == 0 && whole == null) {
                try {
                    disk.delete(Names.inPartial(name));
                } catch (StorageException e) {
                    parts.log().failure(LOG, "cannot delete an empty partial file", e);
                }
            }
        }

        @Override
        public String toString() {
            return "partial " + entry.version();
        }
    }
}
