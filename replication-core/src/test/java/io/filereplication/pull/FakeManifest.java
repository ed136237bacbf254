package io.filereplication.pull;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.testing.MapManifest;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** A manifest in memory that a test fills. It remembers all versions and notifies one listener. */
final class FakeManifest extends MapManifest {
    /** The creation time of each entry. */
    static final Instant CREATED = Instant.ofEpochSecond(100);

    private final Map<Lsn, FileEntry> history = new LinkedHashMap<>();
    private @Nullable ManifestListener listener;

    void listener(ManifestListener newListener) {
        listener = newListener;
    }

    /** Registers {@code content} at the next index and announces it. */
    FileEntry register(FilePath path, byte[] content, NodeId origin) {
        return registerAt(appliedIndex() + 1, path, content, origin);
    }

    FileEntry registerAt(long index, FilePath path, byte[] content, NodeId origin) {
        FileEntry entry = entry(path, content, origin, new Lsn(index, 0));
        List<FileEntry> overwritten = Stream.ofNullable(get(path)).toList();
        put(entry);
        history.put(entry.contentLsn(), entry);
        if (listener != null) {
            listener.changed(entry.contentLsn(), List.of(entry), List.of(), overwritten);
        }
        applyUpTo(index);
        return entry;
    }

    /** Registers the present content of {@code path} again. */
    FileEntry registerAgain(FilePath path, Attributes attributes) {
        FileEntry old = get(path);
        long index = appliedIndex() + 1;
        FileEntry entry = new FileEntry(
                path,
                old.sha256(),
                old.sizeBytes(),
                old.originNodeId(),
                old.createdAt(),
                attributes,
                old.contentLsn(),
                new Lsn(index, 0));
        put(entry);
        listener.attributesChanged(entry);
        applyUpTo(index);
        return entry;
    }

    void delete(FilePath path) {
        deleteAt(appliedIndex() + 1, path);
    }

    void deleteAt(long index, FilePath path) {
        FileEntry removed = remove(path);
        if (removed != null && listener != null) {
            listener.changed(new Lsn(index, 0), List.of(), List.of(removed));
        }
        applyUpTo(index);
    }

    /** Applies one change that registers {@code content} at each path of {@code puts} and deletes {@code deletes}. */
    List<FileEntry> change(List<String> puts, byte[] content, NodeId origin, List<FilePath> deletes) {
        List<FileEntry> entries = new ArrayList<>();
        show(puts, content, origin, deletes, entries).run();
        return entries;
    }

    /**
     * Makes a change visible to readers of the manifest, and adds its new entries to {@code entries}. Returns a task
     * that notifies the listener.
     */
    Runnable show(List<String> puts, byte[] content, NodeId origin, List<FilePath> deletes, List<FileEntry> entries) {
        midChange(puts.size() + deletes.size() > 1);
        long index = appliedIndex() + 1;
        List<FileEntry> overwritten = puts.stream()
                .map(FilePath::of)
                .map(this::get)
                .filter(Objects::nonNull)
                .toList();
        for (String path : puts) {
            FileEntry entry = entry(FilePath.of(path), content, origin, new Lsn(index, entries.size()));
            put(entry);
            history.put(entry.contentLsn(), entry);
            entries.add(entry);
        }
        List<FileEntry> removed = deletes.stream().map(this::remove).toList();
        return () -> {
            if (listener != null) {
                listener.changed(new Lsn(index, 0), entries, removed, overwritten);
            }
            applyUpTo(index);
            midChange(false);
        };
    }

    /** Returns an entry for a snapshot, which {@link #install} then installs. */
    static FileEntry entry(FilePath path, byte[] content, NodeId origin, Lsn lsn) {
        return new FileEntry(path, digest(content), content.length, origin, CREATED, Attributes.NONE, lsn, lsn);
    }

    void unsettle() {
        settle(false);
    }

    /** Installs a snapshot at {@code index} with exactly these entries. */
    void install(long index, List<FileEntry> all) {
        all.forEach(entry -> history.put(entry.contentLsn(), entry));
        replace(all);
        applyUpTo(index);
        if (listener != null) {
            listener.replaced();
        }
        settle(true);
    }

    /** Returns all contents that were registered at the path, in order. */
    List<Sha256> contentsOf(FilePath path) {
        return history.values().stream()
                .filter(entry -> entry.path().equals(path))
                .map(FileEntry::sha256)
                .toList();
    }

    List<FileEntry> all() {
        return page(null, Integer.MAX_VALUE);
    }

    static Sha256 digest(byte[] content) {
        PrefixHasher hasher = new PrefixHasher();
        hasher.update(ByteBuffer.wrap(content));
        return hasher.digestSoFar();
    }
}
