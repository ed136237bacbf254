package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.disk.PartialFile;
import java.nio.ByteBuffer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** A partial file that does what another one does. Whoever publishes it must take {@link #inner} instead. */
class ForwardingPartial implements PartialFile {
    final PartialFile inner;

    ForwardingPartial(PartialFile inner) {
        this.inner = inner;
    }

    /** What {@code file} forwards to; itself if it does not. */
    static PartialFile innerOf(PartialFile file) {
        return file instanceof ForwardingPartial wrapped ? wrapped.inner : file;
    }

    @Override
    public FileEntry entry() {
        return inner.entry();
    }

    @Override
    public @Nullable PrefixDigests digests() {
        return inner.digests();
    }

    @Override
    public long length() {
        return inner.length();
    }

    @Override
    public int read(ByteBuffer target, long position) throws StorageException {
        return inner.read(target, position);
    }

    @Override
    public void append(ByteBuffer... bytes) throws StorageException {
        inner.append(bytes);
    }

    @Override
    public void bypassCache() {
        inner.bypassCache();
    }

    @Override
    public void useCache() {
        inner.useCache();
    }

    @Override
    public @Nullable Arrival relay(Predicate<NodeId> isFor) {
        return inner.relay(isFor);
    }

    @Override
    public void truncate(long length) throws StorageException {
        inner.truncate(length);
    }

    @Override
    public void discard() throws StorageException {
        inner.discard();
    }

    @Override
    public void close() {
        inner.close();
    }
}
