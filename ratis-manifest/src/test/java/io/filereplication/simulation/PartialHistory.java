package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.PrefixDigests;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.fetch.FetchItem;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Which chunks of a version this life has received and verified. Whoever fetches them once more needs a reason: the
 * disk of this node failed in between, so that nobody knows what is there; or the bytes were deleted when nobody needed
 * them, because the manifest did not hold the version or it was here.
 */
final class PartialHistory {
    private final Life life;
    private final Map<String, Kept> kept = new HashMap<>();

    /** Whole chunks that were verified and stayed when a peer failed. */
    private record Kept(FileEntry entry, long bytes, long storageFaults) {
        static String nameOf(FileEntry entry) {
            return MemoryDisk.nameOf(entry.path(), entry.sha256());
        }
    }

    PartialHistory(Life life) {
        this.life = life;
    }

    /** The partial file with this name is gone; a reason to begin again only if it is of no use now. */
    void deleted(String name) {
        kept.values()
                .removeIf(file -> Kept.nameOf(file.entry()).equals(name)
                        && (!isRegistered(file.entry()) || life.files().isPublished(file.entry())));
    }

    /** The path has another file, or none. */
    void nameChanged(FilePath path) {
        kept.values().removeIf(file -> file.entry().path().equals(path));
    }

    private boolean isRegistered(FileEntry entry) {
        FileEntry registered = life.manifest().get(entry.path());
        return registered != null && registered.hasContentOf(entry);
    }

    /** A peer has failed in the middle of {@code item}, for which nobody blames the bytes. */
    void peerFailed(FetchItem item) {
        long position = item.hasher().position();
        long chunks = position - position % PrefixDigests.CHUNK_BYTES;
        if (chunks > 0) {
            kept.put(
                    Kept.nameOf(item.entry()),
                    new Kept(item.entry(), chunks, life.node().storageFaults()));
        }
    }

    /** What is wrong with where the fetch of {@code item} begins, or null. */
    @Nullable
    String complaint(FetchItem item) {
        FileVersion version = item.entry().version();
        Kept before = kept.remove(Kept.nameOf(item.entry()));
        SimulatedNode node = life.node();
        if (before == null
                || !node.world().counts().fails(Check.FETCH_RESUMES, item.offset() < before.bytes())
                || node.world()
                        .counts()
                        .excuses(Excuse.PARTIAL_FILE_IN_DOUBT, before.storageFaults() != node.storageFaults())) {
            return null;
        }
        return version + " begins at " + item.offset() + " again although " + before.bytes()
                + " bytes were received and verified";
    }
}
