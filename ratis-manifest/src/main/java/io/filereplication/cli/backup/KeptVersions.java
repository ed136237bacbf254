package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cli.change.ChangeStep;
import io.filereplication.cli.session.Spool;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.proto.ControlProtocol.DeletedFileProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.write.S3Files;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Receives a node's records of removals and the versions that it keeps, joins them, and passes them on one path at a
 * time. Not thread-safe.
 */
final class KeptVersions implements ControlClient.Replies<IOException>, AutoCloseable {
    private static final Spool.Codec<Recorded, DeletedFileProto> CODEC = new Spool.Codec<>(
            DeletedFileProto.parser(),
            Recorded::message,
            Recorded::new,
            record -> 600 + 3L * record.message.getSerializedSize());

    /** The evidence of a version. */
    enum Source {
        /** The version is kept, but is older than the records. */
        TRASH,
        /** The version is recorded, but its bytes are not in the trash. */
        RECORD,
        BOTH
    }

    /**
     * An earlier version of a path.
     *
     * @param at when it lost the path
     * @param present the registered entry of the path, or null
     * @param isReplaced true if a record says that the path got another content at that time
     */
    record Version(FileEntry entry, Instant at, @Nullable FileEntry present, Source source, boolean isReplaced) {
        private Version(DeletedFileProto file, Source source) {
            this(
                    ManifestCodec.entry(file.getEntry()),
                    Instant.ofEpochMilli(file.getAtMillis()),
                    file.hasPresent() ? ManifestCodec.entry(file.getPresent()) : null,
                    source,
                    file.getIsReplaced());
        }

        boolean isKept() {
            return source != Source.RECORD || isRegistered();
        }

        /** Returns true if the path has this content now. */
        boolean isRegistered() {
            return present != null && present.hasContentOf(entry);
        }

        /** Returns true if the path has this content and these attributes now. */
        boolean isUnchanged() {
            return present != null
                    && isRegistered()
                    && S3Files.areEqualExceptTime(
                            present.attributes().asMap(), entry.attributes().asMap());
        }

        /** Joins this record with the kept file of its content. A replayed record has the time of the replay. */
        private Version with(Version kept, boolean hasAttributes) {
            boolean isReplayed = kept.entry.contentLsn().equals(entry.contentLsn()) && kept.at.isBefore(at);
            FileEntry file = kept.entry;
            FileEntry joined = new FileEntry(
                    file.path(),
                    file.sha256(),
                    file.sizeBytes(),
                    file.originNodeId(),
                    file.createdAt(),
                    hasAttributes ? entry.attributes() : file.attributes(),
                    file.contentLsn(),
                    file.lsn());
            return new Version(joined, isReplayed ? kept.at : at, kept.present, Source.BOTH, isReplaced);
        }
    }

    private record Recorded(FilePath path, DeletedFileProto message) {
        Recorded(DeletedFileProto message) {
            this(ChangeStep.path(message.getEntry().getPath()), message);
        }
    }

    private final Spool.Sink<List<Version>> each;
    private final Spool<Recorded> records = Spool.sorted(CODEC, Comparator.comparing(Recorded::path));
    private Spool.@Nullable Cursor<Recorded> sorted;
    private @Nullable Recorded next;
    private final List<Version> kept = new ArrayList<>();
    private boolean hasAttributes;

    /**
     * {@code each} receives at least one version of one path. Those without a record come first, in the order of their
     * times, and can repeat a content. The others follow in log order, once for each of their records.
     */
    KeptVersions(Spool.Sink<List<Version>> each) {
        this.each = each;
    }

    /** Returns the last version of each content, in the same order. */
    static List<Version> distinct(List<Version> ofPath) {
        Map<Sha256, Version> last = new LinkedHashMap<>();
        for (Version version : ofPath) {
            last.remove(version.entry.sha256());
            last.put(version.entry.sha256(), version);
        }
        return List.copyOf(last.values());
    }

    @Override
    public void accept(ReplyProto reply) throws CommandFailure, IOException {
        for (DeletedFileProto record : reply.getDeleted().getRecordedList()) {
            records.add(new Recorded(record));
        }
        for (DeletedFileProto record : reply.getDeleted().getRelabeledList()) {
            records.add(new Recorded(record));
        }
        hasAttributes |= reply.getDeleted().getHasAttributes();
        for (DeletedFileProto file : reply.getDeleted().getFilesList()) {
            Version version = new Version(file, Source.TRASH);
            if (kept.isEmpty() || !kept.get(0).entry.path().equals(version.entry.path())) {
                passBefore(version.entry.path());
            }
            kept.add(version);
        }
    }

    /** Returns true if the recorded versions have the attributes of their records. */
    boolean hasAttributes() {
        return hasAttributes;
    }

    /** Passes on the remaining paths. */
    void end() throws CommandFailure, IOException {
        passBefore(null);
    }

    private void passBefore(@Nullable FilePath limit) throws CommandFailure, IOException {
        if (sorted == null) {
            sorted = records.read();
            next = sorted.next();
        }
        if (!kept.isEmpty()) {
            pass(kept.get(0).entry.path(), sorted);
        }
        while (next != null && (limit == null || next.path.compareTo(limit) < 0)) {
            pass(next.path, sorted);
        }
    }

    private void pass(FilePath path, Spool.Cursor<Recorded> rest) throws CommandFailure, IOException {
        Map<Sha256, Version> byContent = new HashMap<>();
        kept.forEach(version -> byContent.put(version.entry.sha256(), version));
        Set<Sha256> recordedContents = new HashSet<>();
        List<Version> recorded = new ArrayList<>();
        for (; next != null && next.path.equals(path); next = rest.next()) {
            Version record = new Version(next.message, Source.RECORD);
            if (record.isRegistered() && !hasAttributes) {
                continue; // neither its content nor its attributes can be restored
            }
            Version file = byContent.get(record.entry.sha256());
            recorded.add(file == null ? record : record.with(file, hasAttributes));
            recordedContents.add(record.entry.sha256());
        }
        Stream<Version> older = kept.stream().filter(version -> !recordedContents.contains(version.entry.sha256()));
        List<Version> all = Stream.concat(older, recorded.stream()).toList();
        if (!all.isEmpty()) {
            each.accept(all);
        }
        kept.clear();
    }

    @Override
    public void close() throws IOException {
        records.close();
    }
}
