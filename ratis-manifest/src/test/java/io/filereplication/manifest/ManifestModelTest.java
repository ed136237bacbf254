package io.filereplication.manifest;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Compares the manifest with a plain sorted map, for random logs. Two nodes apply the same log. One of them also takes
 * snapshots, restarts, replays the log and installs snapshots. Both must end up equal to the map.
 */
@Tag("slow")
class ManifestModelTest {
    private static final int SEEDS = 500;
    private static final List<FilePath> PATHS =
            List.of("a", "a/b", "a/b/c", "a-b", "a/c", "b", "b/x", "b/y", "c", "d/e/f", "d/e", "d").stream()
                    .map(FilePath::of)
                    .toList();
    private static final Sha256[] TEXT_DIGESTS = {
        Sha256.OF_EMPTY,
        Sha256.of(Sha256.newDigest().digest(new byte[1])),
        Sha256.of(Sha256.newDigest().digest(new byte[2]))
    };

    @Test
    void behavesLikeAPlainMapForEverySeed() throws Exception {
        for (long seed = 0; seed < SEEDS; seed++) {
            try {
                new Run(seed).run();
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError("Seed " + seed + ": " + e.getMessage(), e);
            }
        }
    }

    /** Rebuilds the manifest only from the calls that a listener gets. */
    private static final class Follower implements ManifestListener {
        private final Manifest manifest;
        private final Map<FilePath, Lsn> versions = new TreeMap<>();

        Follower(Manifest manifest) {
            this.manifest = manifest;
            replaced();
            manifest.addListener(this);
        }

        @Override
        public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
            for (FileEntry removed : deletes) {
                same(versions.remove(removed.path()), removed.contentLsn());
            }
            for (FileEntry entry : puts) {
                versions.put(entry.path(), entry.contentLsn());
            }
        }

        @Override
        public void replaced() {
            versions.clear();
            ManifestFixture.all(manifest).forEach(entry -> versions.put(entry.path(), entry.contentLsn()));
        }
    }

    /** One random log. {@code straight} only applies it, {@code crooked} is also disturbed. */
    private static final class Run {
        private final Random random;
        private TreeMap<FilePath, FileEntry> model = new TreeMap<>();
        private long round = 1;
        private final Manifest straight = new Manifest(ManifestFixture.GROUP);
        private Manifest crooked = new Manifest(ManifestFixture.GROUP);
        private final List<ByteString> log = new ArrayList<>();
        private Follower follower = new Follower(crooked);
        private @Nullable ManifestSnapshot writing;
        private byte @Nullable [] snapshot;

        Run(long seed) {
            random = new Random(seed);
        }

        void run() throws Exception {
            for (NodeId node : List.of(NodeId.of("n0"), NodeId.of("n1"))) {
                append(LogEntries.open(node, new UUID(1, log.size()), Session.NONE));
            }
            append(LogEntries.changes(NodeId.of("n0"), 1, 1, List.of(), 0, LogEntries.FORMAT));
            int length = 20 + random.nextInt(30);
            while (log.size() < length) {
                step();
                disturb();
            }
            if (writing != null) {
                writing.close();
            }
            checkState(straight);
            checkState(crooked);
            same(follower.manifest.statistics().listenerFailures(), 0L);
            assertThat(ManifestFixture.snapshotOf(straight)).isEqualTo(ManifestFixture.snapshotOf(crooked));
        }

        /** Applies the next entry on both nodes. An empty entry stands for one that is not the manifest's. */
        private void append(ByteString entry) {
            long index = log.size();
            log.add(entry);
            if (entry.isEmpty()) {
                straight.advanceTo(index);
                crooked.advanceTo(index);
            } else {
                ApplyOutcome outcome = straight.apply(index, entry);
                assertThat(outcome).isInstanceOf(ApplyOutcome.Applied.class);
                same(crooked.apply(index, entry), outcome);
            }
        }

        private void step() {
            if (random.nextInt(10) == 0) {
                append(random.nextBoolean() ? ByteString.EMPTY : log.get(random.nextInt(log.size())));
                return;
            }
            NodeId node = NodeId.of("n" + random.nextInt(2));
            Session session = straight.session(node);
            List<Change> changes = new ArrayList<>();
            for (int i = random.nextInt(3); i >= 0; i--) {
                changes.add(nextChange());
            }
            long endsRound = random.nextInt(5) == 0 ? round : 0;
            long index = log.size();
            append(LogEntries.changes(
                    node,
                    session.epoch(),
                    session.sequence() + 1,
                    changes.stream().map(LogEntries::encode).toList(),
                    endsRound,
                    0));
            int ordinal = 0;
            for (int i = 0; i < changes.size(); i++) {
                Change change = changes.get(i);
                same(straight.session(node).outcome(i), decide(change, node, index, ordinal));
                ordinal += change.deletes().size() + change.puts().size();
            }
            round += endsRound == 0 ? 0 : 1;
        }

        private Change nextChange() {
            List<FilePath> paths = new ArrayList<>(PATHS);
            Collections.shuffle(paths, random);
            List<Change.Delete> deletes = new ArrayList<>();
            List<Change.Put> puts = new ArrayList<>();
            for (FilePath path : paths.subList(0, random.nextInt(5))) {
                if (random.nextBoolean()) {
                    deletes.add(new Change.Delete(path, nextExpected(path)));
                } else {
                    int size = random.nextInt(3);
                    puts.add(new Change.Put(
                            path,
                            TEXT_DIGESTS[size],
                            size,
                            Instant.ofEpochMilli(log.size() + random.nextInt(20)), // the clocks differ
                            random.nextBoolean()
                                    ? Attributes.NONE
                                    : Attributes.of(Map.of("k", "v" + random.nextInt(2))),
                            nextExpected(path),
                            random.nextBoolean()));
                }
            }
            return new Change(random.nextInt(8) == 0 ? round - 1 : round, deletes, puts, ByteString.EMPTY);
        }

        private Change.@Nullable Expected nextExpected(FilePath path) {
            FileEntry now = model.get(path);
            return switch (random.nextInt(12)) {
                case 0 -> Change.Expected.ABSENT;
                case 1 -> Change.Expected.version(new Lsn(random.nextInt(log.size()), 0));
                case 2, 3 -> now == null ? Change.Expected.ABSENT : Change.Expected.version(now.lsn());
                default -> null;
            };
        }

        /** Computes the outcome from the map: applies the change to a copy, then checks the copy for conflicts. */
        private Outcome decide(Change change, NodeId origin, long index, int firstOrdinal) {
            TreeMap<FilePath, FileEntry> trial = new TreeMap<>(model);
            boolean conflict = false;
            boolean isNew = false;
            int ordinal = firstOrdinal;
            for (Change.Delete delete : change.deletes()) {
                conflict |= isUnexpected(delete.path(), delete.expected());
                trial.remove(delete.path());
                ordinal++;
            }
            for (Change.Put put : change.puts()) {
                conflict |= isUnexpected(put.path(), put.expected());
                FileEntry now = model.get(put.path());
                isNew |= now == null || !now.hasContent(put.sha256(), put.sizeBytes());
                trial.put(put.path(), merged(now, put, origin, new Lsn(index, ordinal++)));
            }
            for (FilePath file : trial.keySet()) {
                for (FilePath above = file.parent(); above != null; above = above.parent()) {
                    conflict |= trial.containsKey(above);
                }
            }
            if (conflict) {
                return Outcome.CONFLICT;
            }
            if (isNew && change.round() != round) {
                return Outcome.EXPIRED;
            }
            model = trial;
            return Outcome.DONE;
        }

        private boolean isUnexpected(FilePath path, Change.@Nullable Expected expected) {
            FileEntry now = model.get(path);
            Lsn version = now == null ? null : now.lsn();
            return expected != null && !java.util.Objects.equals(version, expected.version());
        }

        private static FileEntry merged(@Nullable FileEntry now, Change.Put put, NodeId origin, Lsn at) {
            boolean same = now != null && now.hasContent(put.sha256(), put.sizeBytes());
            if (same && !put.renews() && now.attributes().equals(put.attributes())) {
                return now;
            }
            boolean keepsTime = same && (!put.renews() || now.createdAt().isAfter(put.createdAt()));
            return new FileEntry(
                    put.path(),
                    put.sha256(),
                    put.sizeBytes(),
                    same ? now.originNodeId() : origin,
                    keepsTime ? now.createdAt() : put.createdAt(),
                    put.attributes(),
                    same ? now.contentLsn() : at,
                    at);
        }

        /** At random: begins or writes a snapshot, restarts from one, or installs one over the present manifest. */
        private void disturb() throws Exception {
            switch (random.nextInt(12)) {
                case 0 -> {
                    if (writing == null) {
                        writing = crooked.beginSnapshot();
                    }
                }
                case 1 -> {
                    if (writing != null) {
                        ByteArrayOutputStream out = new ByteArrayOutputStream();
                        writing.writeTo(out);
                        writing.close();
                        snapshot = out.toByteArray();
                        writing = null;
                    }
                }
                case 2 -> restart(new Manifest(ManifestFixture.GROUP), snapshot);
                case 3 -> restart(crooked, ManifestFixture.snapshotOf(straight));
                case 4 -> {
                    if (snapshot != null) {
                        // Loads an old snapshot and replays the log from there.
                        restart(crooked, snapshot);
                    }
                }
                case 5, 6 -> checkState(crooked);
                default -> {}
            }
        }

        private void restart(Manifest into, byte @Nullable [] from) throws Exception {
            writing = null;
            boolean other = into != crooked;
            crooked = into;
            if (from != null) {
                crooked.loadSnapshot(new ByteArrayInputStream(from));
            }
            if (other) {
                follower = new Follower(crooked);
            }
            for (int index = (int) crooked.appliedIndex() + 1; index < log.size(); index++) {
                if (log.get(index).isEmpty()) {
                    crooked.advanceTo(index);
                } else {
                    crooked.apply(index, log.get(index));
                }
            }
        }

        private void checkState(Manifest manifest) {
            List<FileEntry> expected = List.copyOf(model.values());
            same(ManifestFixture.all(manifest), expected);
            same(manifest.count(), (long) expected.size());
            same(
                    manifest.bytes(),
                    expected.stream().mapToLong(FileEntry::sizeBytes).sum());
            same(manifest.appliedIndex(), log.size() - 1L);
            same(manifest.round(), round);
            if (manifest == crooked) {
                Map<FilePath, Lsn> versions = new TreeMap<>();
                expected.forEach(entry -> versions.put(entry.path(), entry.contentLsn()));
                same(follower.versions, versions);
            }
        }
    }

    /** Creates an assertion object only for a difference, because these objects cost more than the comparisons. */
    private static void same(@Nullable Object actual, Object expected) {
        if (!expected.equals(actual)) {
            assertThat(actual).isEqualTo(expected);
        }
    }
}
