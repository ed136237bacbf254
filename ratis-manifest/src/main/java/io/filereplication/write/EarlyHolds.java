package io.filereplication.write;

import io.filereplication.FileToHold;
import io.filereplication.ManifestView;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.fetch.WriteQuorum.Need;
import io.filereplication.wire.Protocol;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Lets the voters fetch the first files of a large change while its caller, such as {@code fr sync}, copies the others. Not thread-safe. */
final class EarlyHolds {
    private final WriteQuorum quorum;
    private final ManifestView manifest;
    private final List<FileToHold> files = new ArrayList<>();
    private int sentFiles;
    private long unsentBytes;
    private @Nullable Begun begun;

    private record Begun(Need need, int copies, long round) {}

    EarlyHolds(WriteQuorum quorum, ManifestView manifest) {
        this.quorum = quorum;
        this.manifest = manifest;
    }

    void add(FileToHold file) {
        files.add(file);
        unsentBytes += file.sizeBytes();
    }

    /** Sends the added files if they fill a request. This node counts as their holder, which {@link #takeOver} checks. */
    void sendIfFull(int copies) {
        if (files.size() - sentFiles >= Protocol.MAX_HELD_FILES || unsentBytes >= Protocol.MAX_RESPONSE_BYTES) {
            if (begun == null) {
                begun = new Begun(new Need(copies, files.size() >= Protocol.MAX_HELD_FILES), copies, manifest.round());
            }
            for (; sentFiles < files.size(); sentFiles++) {
                begun.need().add(files.get(sentFiles), true);
            }
            unsentBytes = 0;
            quorum.holdEarly(begun.need());
        }
    }

    /**
     * Returns the need with the early requests, and removes their files from {@code isHere}, which has all files of the change. Returns
     * nothing and ends the requests if they do not count: the change has been altered, or they have failed or expired. Forgets the requests.
     */
    Optional<Need> takeOver(Map<FileToHold, Boolean> isHere, int copies) {
        List<FileToHold> sent = files.subList(0, sentFiles);
        if (begun == null
                || begun.copies() != copies
                || begun.round() != manifest.round()
                || begun.need().held().isDone()
                || !sent.stream().allMatch(file -> isHere.getOrDefault(file, false))) {
            cancel();
            return Optional.empty();
        }
        sent.forEach(isHere::remove);
        Need need = begun.need();
        begun = null;
        return Optional.of(need);
    }

    /** Ends the requests, unless they were taken over. */
    void cancel() {
        if (begun != null) {
            begun.need().held().cancel(false);
            begun = null;
        }
    }
}
