package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.ManifestView;
import io.filereplication.NodeId;
import io.filereplication.time.Scheduler;
import java.time.InstantSource;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.LongFunction;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * The services that a store needs from its node.
 *
 * @param group the group that owns the files
 * @param self this node, for the log
 * @param manifest the registered files
 * @param wanted selects the files that this node needs
 * @param round the current round, see {@link ManifestView#round}
 * @param endRound writes the end of this round into the log; completes when that entry is applied here. Must not block,
 *     or need a thread that writes files, because those may wait for it
 * @param scheduler runs background tasks and parallel fsyncs, and creates locks
 * @param hashing hashes the files whose readers wait for lost checksums; see {@link Store#HASH_THREADS}
 * @param clock the time of deletions
 */
public record StoreHost(
        GroupId group,
        NodeId self,
        ManifestView manifest,
        Wanted wanted,
        LongSupplier round,
        LongFunction<CompletableFuture<?>> endRound,
        Scheduler scheduler,
        Executor hashing,
        InstantSource clock) {
    public StoreHost {
        Objects.requireNonNull(group, "group");
        Objects.requireNonNull(self, "self");
        Objects.requireNonNull(manifest, "manifest");
        Objects.requireNonNull(wanted, "wanted");
        Objects.requireNonNull(round, "round");
        Objects.requireNonNull(endRound, "endRound");
        Objects.requireNonNull(scheduler, "scheduler");
        Objects.requireNonNull(hashing, "hashing");
        Objects.requireNonNull(clock, "clock");
    }

    /** Creates a host whose rounds are those of the manifest, and which hashes on {@code scheduler}. */
    public StoreHost(
            GroupId group,
            NodeId self,
            ManifestView manifest,
            Wanted wanted,
            LongFunction<CompletableFuture<?>> endRound,
            Scheduler scheduler,
            InstantSource clock) {
        this(group, self, manifest, wanted, manifest::round, endRound, scheduler, scheduler::executeSoon, clock);
    }

    /** Selects the files that this node needs. Must not do I/O, because the apply thread also calls it. */
    @FunctionalInterface
    public interface Wanted {
        /** Returns true if this node needs the file while it is registered. */
        boolean wants(FileEntry entry);

        /**
         * Returns true if an unfinished change gives the path a file or removes its file. Until then, no other code may
         * remove the file.
         */
        default boolean isChanging(FilePath path) {
            return false;
        }

        /**
         * Returns the files of this path that unfinished changes and views need. The manifest may already have newer
         * ones.
         */
        default List<FileEntry> awaited(FilePath path) {
            return List.of();
        }

        /**
         * Queues the hashing of a published file that the store suspects of corruption. Returns false if this node does
         * not want the file.
         */
        default boolean verifySoon(FileEntry entry) {
            return false;
        }

        /** Delegates to the current value of {@code later}. Needed because the puller is created after the store. */
        static Wanted by(Supplier<Wanted> later) {
            return new Wanted() {
                @Override
                public boolean wants(FileEntry entry) {
                    return later.get().wants(entry);
                }

                @Override
                public boolean isChanging(FilePath path) {
                    return later.get().isChanging(path);
                }

                @Override
                public List<FileEntry> awaited(FilePath path) {
                    return later.get().awaited(path);
                }

                @Override
                public boolean verifySoon(FileEntry entry) {
                    return later.get().verifySoon(entry);
                }
            };
        }
    }
}
