package io.filereplication.store;

import io.filereplication.FilePath;
import io.filereplication.Internal;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/**
 * A cache in front of a sorted map of paths. Each step of a put looks up its path again, and a lookup in a large skip
 * list misses the processor's caches dozens of times. A hash index of all paths would cost heap, and its growth would
 * pause the writer.
 *
 * <p>A lookup returns a value that the map had during the call, so it agrees with direct reads of the map. All changes
 * must go through this object, on one thread at a time. Any thread may read, and nobody waits.
 */
@Internal
public final class RecentPaths<V> {
    private static final int SLOTS = 1_024;

    private final ConcurrentMap<FilePath, V> map;
    private final AtomicReferenceArray<@Nullable Slot<V>> slots = new AtomicReferenceArray<>(SLOTS);

    /** A marker that occupies a slot during an update of the map, so that readers do not cache an outdated value. */
    private final Slot<V> changing = new Slot<>(null, null);

    /** A cached lookup. {@code value} is null if the map does not contain the path. */
    private record Slot<V>(
            @Nullable FilePath path, @Nullable V value) {}

    public RecentPaths(ConcurrentMap<FilePath, V> map) {
        this.map = map;
    }

    public @Nullable V get(FilePath path) {
        int index = indexOf(path);
        Slot<V> seen = slots.get(index);
        if (seen != null && path.equals(seen.path())) {
            return seen.value();
        }
        V value = map.get(path);
        if (seen == null || seen.path() != null) {
            // The compare-and-set fails if an update has started since the slot was read, because each update stores a
            // new object there.
            slots.compareAndSet(index, seen, new Slot<>(path, value));
        }
        return value;
    }

    /** Sets the path's value, or removes the path if {@code value} is null. Returns the previous value. */
    public @Nullable V set(FilePath path, @Nullable V value) {
        int index = indexOf(path);
        slots.set(index, changing);
        V before = value == null ? map.remove(path) : map.put(path, value);
        slots.set(index, new Slot<>(path, value));
        return before;
    }

    private static int indexOf(FilePath path) {
        return Math.floorMod(path.hashCode(), SLOTS);
    }
}
