package io.filereplication.manifest;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.SizeInBytes;
import org.jspecify.annotations.Nullable;

/** A manifest and one node that writes to its log. The first log entry opens the node's session. */
final class ManifestFixture {
    static final GroupId GROUP = GroupId.of("02511d47-d67c-49a3-9011-abb3109a44c1");
    static final NodeId NODE = NodeId.of("n1");
    static final UUID PROCESS = new UUID(1, 1);

    final Manifest manifest;

    ManifestFixture() {
        this(new Manifest(GROUP));
    }

    ManifestFixture(Manifest manifest) {
        this.manifest = manifest;
        if (manifest.session(NODE) == null) {
            open(NODE, PROCESS);
        }
    }

    /** Opens Ratis's storage for a group in {@code directory}. */
    static RaftStorage storage(Path directory) throws IOException {
        RaftStorage storage = RaftStorage.newBuilder()
                .setDirectory(directory.toFile())
                .setOption(RaftStorage.StartupOption.RECOVER)
                .setStorageFreeSpaceMin(SizeInBytes.ZERO)
                .build();
        storage.initialize();
        return storage;
    }

    /** Collects puts and deletes for one change. */
    static final class Draft {
        private final List<Change.Delete> deletes = new ArrayList<>();
        private final List<Change.Put> puts = new ArrayList<>();
        private ByteString application = ByteString.EMPTY;

        Draft put(String path, String text) {
            return put(path, text, Map.of(), null);
        }

        Draft put(String path, String text, Map<String, String> attributes, Change.@Nullable Expected expected) {
            byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
            puts.add(new Change.Put(
                    FilePath.of(path),
                    Sha256.of(Sha256.newDigest().digest(bytes)),
                    bytes.length,
                    Instant.ofEpochMilli(1_000),
                    Attributes.of(attributes),
                    expected));
            return this;
        }

        /** Adds a put that renews its file. */
        Draft renew(String path, String text, long atMillis) {
            byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
            Sha256 sha256 = Sha256.of(Sha256.newDigest().digest(bytes));
            Instant at = Instant.ofEpochMilli(atMillis);
            puts.add(new Change.Put(FilePath.of(path), sha256, bytes.length, at, Attributes.NONE, null, true));
            return this;
        }

        Draft delete(String path) {
            return delete(path, null);
        }

        Draft delete(String path, Change.@Nullable Expected expected) {
            deletes.add(new Change.Delete(FilePath.of(path), expected));
            return this;
        }

        Draft application(String bytes) {
            application = ByteString.copyFromUtf8(bytes);
            return this;
        }

        Change in(long round) {
            return new Change(round, deletes, puts, application);
        }
    }

    static Draft put(String path, String text) {
        return new Draft().put(path, text);
    }

    static Draft delete(String path) {
        return new Draft().delete(path);
    }

    static Change.Expected version(long index, int ordinal) {
        return Change.Expected.version(new Lsn(index, ordinal));
    }

    /** Applies an entry that opens a session for a new process of {@code node}. */
    void open(NodeId node, UUID process) {
        Session replaced = manifest.session(node);
        applied(LogEntries.open(node, process, replaced == null ? Session.NONE : replaced.epoch()));
    }

    /** Applies an entry with one change in the present round. */
    Outcome apply(Draft change) {
        return applyAll(change).get(0);
    }

    /** Applies one entry with all these changes in the present round. */
    List<Outcome> applyAll(Draft... changes) {
        return applyAll(Arrays.stream(changes)
                .map(change -> change.in(manifest.round()))
                .toList());
    }

    List<Outcome> applyAll(List<Change> changes) {
        applied(next(changes, 0));
        return outcomes();
    }

    /** Encodes the next entry of the node's session, without applying it. */
    ByteString next(List<Change> changes, long endsRound) {
        Session session = session();
        return LogEntries.changes(
                NODE,
                session.epoch(),
                session.sequence() + 1,
                changes.stream().map(LogEntries::encode).toList(),
                endsRound,
                0);
    }

    void endRound() {
        applied(next(List.of(), manifest.round()));
    }

    Session session() {
        Session session = manifest.session(NODE);
        if (session == null) {
            throw new AssertionError("No session");
        }
        return session;
    }

    /** Outcomes of the session's last entry. */
    List<Outcome> outcomes() {
        Session session = session();
        List<Outcome> outcomes = new ArrayList<>();
        for (int i = 0; i < session.outcomes().size(); i++) {
            outcomes.add(session.outcome(i));
        }
        return outcomes;
    }

    /** Applies an entry, and fails if the manifest stops before it. */
    ApplyOutcome.Applied applied(ByteString entry) {
        ApplyOutcome outcome = applyRaw(entry);
        if (outcome instanceof ApplyOutcome.Applied applied) {
            return applied;
        }
        throw new AssertionError("Stopped: " + outcome);
    }

    ApplyOutcome applyRaw(ByteString entry) {
        return manifest.apply(manifest.appliedIndex() + 1, entry);
    }

    byte[] snapshot() {
        return snapshotOf(manifest);
    }

    static byte[] snapshotOf(Manifest manifest) {
        try {
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            manifest.writeSnapshot(out);
            return out.toByteArray();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static Manifest loaded(byte[] snapshot) throws IOException {
        Manifest manifest = new Manifest(GROUP);
        manifest.loadSnapshot(new ByteArrayInputStream(snapshot));
        return manifest;
    }

    static List<FileEntry> all(Manifest manifest) {
        return manifest.page(null, Manifest.MAX_PAGE);
    }

    /** Records the calls that a listener gets. */
    static final class RecordingListener implements ManifestListener {
        final List<String> events = new ArrayList<>();

        @Override
        public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
            events.add(at + " puts " + puts.stream().map(FileEntry::version).toList() + " deletes "
                    + deletes.stream().map(FileEntry::version).toList());
        }

        @Override
        public void replaced() {
            events.add("replaced");
        }
    }
}
