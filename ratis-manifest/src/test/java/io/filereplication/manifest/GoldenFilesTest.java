package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.NODE;
import static io.filereplication.manifest.ManifestFixture.delete;
import static io.filereplication.manifest.ManifestFixture.put;
import static io.filereplication.manifest.ManifestFixture.version;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Sha256;
import io.filereplication.manifest.ManifestFixture.Draft;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

/**
 * Log entries and a snapshot of format 1, as 0.1.0 wrote them, and of format 2, as 2.0.0 wrote them. Every later build
 * must read them, because users have such logs and snapshots. Never change these files. Only add new ones.
 */
class GoldenFilesTest {
    private static final UUID PROCESS = new UUID(0x0123456789abcdefL, -2);

    private static List<ByteString> logEntries() throws IOException {
        return logEntries(1);
    }

    private static List<ByteString> logEntries(int format) throws IOException {
        return new String(resource("log-entries-v" + format + ".hex"), StandardCharsets.US_ASCII)
                .lines()
                .map(line -> ByteString.copyFrom(HexFormat.of().parseHex(line)))
                .toList();
    }

    private static byte[] resource(String name) throws IOException {
        try (InputStream in = GoldenFilesTest.class.getResourceAsStream("/golden/" + name)) {
            assertThat(in).as(name).isNotNull();
            return in.readAllBytes();
        }
    }

    /** Encodes the golden log entries again. */
    private static List<ByteString> written() {
        Draft first =
                new Draft().put("db/cpu/2026-01-01.parquet", "one", Map.of("tier", "hot"), Change.Expected.ABSENT);
        Draft merge = new Draft()
                .put("db/cpu/2026-01-01.parquet", "more", Map.of(), version(1, 0))
                .delete("gone/ü", version(1, 2))
                .application("merged");
        return List.of(
                LogEntries.open(NODE, PROCESS, Session.NONE, 1),
                changes(
                        1,
                        0,
                        0,
                        first.in(1),
                        put("empty", "").put("gone/ü", "two").in(1)),
                changes(
                        2,
                        1,
                        0,
                        merge.in(1),
                        put("empty/x", "y").in(1),
                        delete("none").in(0)),
                changes(3, 0, 1, put("late", "x").in(1)),
                LogEntries.open(NODE, new UUID(7, 8), 1, 1));
    }

    private static List<ByteString> writtenInFormat2() {
        return List.of(
                LogEntries.open(NODE, PROCESS, Session.NONE, 2),
                changes(1, 0, 2, put("a", "one").in(1)),
                changes(2, 0, 0, new Draft().renew("a", "one", 2_000).in(1)));
    }

    private static ByteString changes(long sequence, long endsRound, int enablesFormat, Change... changes) {
        return LogEntries.changes(
                NODE,
                1,
                sequence,
                Arrays.stream(changes).map(LogEntries::encode).toList(),
                endsRound,
                enablesFormat);
    }

    private static void checkFinalState(Manifest manifest) {
        assertThat(ManifestFixture.all(manifest))
                .extracting(FileEntry::path)
                .containsExactly(FilePath.of("db/cpu/2026-01-01.parquet"), FilePath.of("empty"));
        FileEntry entry = manifest.get(FilePath.of("db/cpu/2026-01-01.parquet"));
        assertThat(entry.contentLsn()).isEqualTo(new Lsn(2, 1));
        assertThat(entry.sizeBytes()).isEqualTo(4);
        assertThat(entry.originNodeId()).isEqualTo(NODE);
        assertThat(entry.createdAt()).isEqualTo(Instant.ofEpochMilli(1_000));
        assertThat(manifest.get(FilePath.of("empty")).sha256()).isEqualTo(Sha256.OF_EMPTY);
        assertThat(manifest.round()).isEqualTo(2);
        assertThat(manifest.history()).isEqualTo(PROCESS);
    }

    private static Manifest applied(List<ByteString> entries) {
        Manifest manifest = new Manifest(ManifestFixture.GROUP);
        for (int index = 0; index < entries.size(); index++) {
            assertThat(manifest.apply(index, entries.get(index))).isInstanceOf(ApplyOutcome.Applied.class);
        }
        return manifest;
    }

    @Test
    void theGoldenLogAppliesAsItAlwaysDid() throws Exception {
        Manifest manifest = applied(logEntries());
        checkFinalState(manifest);
        assertThat(manifest.session(NODE)).isEqualTo(new Session(NODE, new UUID(7, 8), 5, 0, ByteString.EMPTY, 4, 1));
    }

    /** The snapshot was taken after the fourth entry. */
    @Test
    void theGoldenSnapshotLoadsAsItAlwaysDid() throws Exception {
        Manifest manifest = new Manifest(ManifestFixture.GROUP);
        manifest.loadSnapshot(new ByteArrayInputStream(resource("snapshot-v1.bin")));
        checkFinalState(manifest);
        assertThat(manifest.appliedIndex()).isEqualTo(3);
        assertThat(manifest.session(NODE))
                .isEqualTo(new Session(NODE, PROCESS, 1, 3, ByteString.copyFrom(new byte[] {4}), 3, 1));
    }

    /** The golden entries contain DONE (1), CONFLICT (2) and EXPIRED (4). */
    @Test
    void everyOutcomeKeepsItsNumber() throws Exception {
        List<ByteString> entries = logEntries();
        assertThat(applied(entries.subList(0, 3)).session(NODE).outcomes())
                .isEqualTo(ByteString.copyFrom(new byte[] {1, 2, 1}));
        assertThat(Outcome.ofCode((byte) 3)).isEqualTo(Outcome.INVALID);
        assertThat(Outcome.ofCode((byte) 4)).isEqualTo(Outcome.EXPIRED);
    }

    @Test
    void theGoldenLogAndSnapshotOfFormat2HaveARenewedFile() throws Exception {
        for (Manifest manifest : List.of(applied(logEntries(2)), ManifestFixture.loaded(resource("snapshot-v2.bin")))) {
            assertThat(manifest.enabledFormat()).isEqualTo(2);
            assertThat(manifest.get(FilePath.of("a")))
                    .returns(Instant.ofEpochMilli(2_000), FileEntry::createdAt)
                    .returns(new Lsn(1, 0), FileEntry::contentLsn)
                    .returns(new Lsn(2, 0), FileEntry::lsn);
        }
    }

    @Test
    void thisBuildStillWritesTheGoldenBytesOfFormat2() throws Exception {
        assertThat(writtenInFormat2()).isEqualTo(logEntries(2));
        assertThat(ManifestFixture.snapshotOf(applied(writtenInFormat2()))).isEqualTo(resource("snapshot-v2.bin"));
    }

    @Test
    void thisBuildStillWritesTheGoldenBytes() throws Exception {
        assertThat(written()).isEqualTo(logEntries());
        assertThat(ManifestFixture.snapshotOf(applied(written().subList(0, 4)))).isEqualTo(resource("snapshot-v1.bin"));
    }
}
