package io.filereplication.loopback;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.StorageException;
import io.filereplication.store.FileSource;
import io.filereplication.store.SnapshotSource;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Snapshots of a serving node in memory. Remembers who asked for them. */
public final class ServedSnapshots implements SnapshotSource {
    /** The offers for the next question. */
    public final List<SnapshotOffer> offers = new ArrayList<>();

    public final List<Question> questions = new ArrayList<>();
    private final ServedFiles files = new ServedFiles();

    /** A member's question. */
    public record Question(NodeId member, @Nullable SnapshotId needed) {}

    /** Stores {@code content}, and returns an entry for it with this label. */
    public FileEntry put(String label, byte[] content) {
        files.put(stored(SampleFiles.digests(content).whole(), content), content);
        return SampleFiles.entry(label, 1, NodeId.of("any"), content);
    }

    private static FileEntry stored(Sha256 sha256, byte[] content) {
        return SampleFiles.entry(sha256.hex(), 1, NodeId.of("any"), content);
    }

    /** Ends the doubt about this content, like a successful verification. */
    public void verified(byte[] content) {
        files.verified(stored(SampleFiles.digests(content).whole(), content));
    }

    @Override
    public List<SnapshotOffer> offered(NodeId member, @Nullable SnapshotId needed) {
        questions.add(new Question(member, needed));
        return List.copyOf(offers);
    }

    @Override
    public FileSource.Opening open(FilePath label, Sha256 sha256, long sizeBytes) throws StorageException {
        return files.open(FilePath.of(sha256.hex()), sha256, sizeBytes);
    }

    @Override
    public void doubt(FilePath label, Sha256 sha256) throws StorageException {
        files.doubt(FilePath.of(sha256.hex()), sha256);
    }
}
