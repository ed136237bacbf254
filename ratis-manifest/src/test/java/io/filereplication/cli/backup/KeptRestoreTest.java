package io.filereplication.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.cli.Said;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.DeletedFileProto;
import io.filereplication.node.control.proto.ControlProtocol.DeletedFilesProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.FindingProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The choice among kept versions, with a fake node whose deletes lie further back than a test can wait. */
@Timeout(120)
class KeptRestoreTest {
    private static final List<ReplyProto> TWO_EVENTS =
            List.of(deleted("d/compacted", Duration.ofHours(20)), deleted("d/mistake", Duration.ZERO));

    private static final Instant NOON = Instant.parse("2026-03-01T12:00:00Z");
    private static final List<ReplyProto> COMPACTION_AND_MISTAKE = List.of(
            deleted("d/a", Instant.EPOCH, NOON),
            deleted("d/merged", NOON.minusSeconds(30), NOON.plusMillis(1)),
            deleted("d/z", Instant.EPOCH, NOON));

    private DoneProto done =
            DoneProto.newBuilder().putTotals("one_time_per_removal", 1).build();

    @TempDir
    Path directory;

    private static ReplyProto deleted(String path, Duration ago) {
        return deleted(path, Instant.EPOCH, Instant.now().minus(ago));
    }

    private static ReplyProto deleted(String path, Instant created, Instant removed) {
        Lsn lsn = new Lsn(5, 0);
        FileEntry entry = new FileEntry(
                FilePath.of(path), Sha256.OF_EMPTY, 0, NodeId.of("n1"), created, Attributes.NONE, lsn, lsn);
        DeletedFileProto.Builder file = DeletedFileProto.newBuilder()
                .setEntry(ManifestCodec.message(entry))
                .setAtMillis(removed.toEpochMilli());
        return ReplyProto.newBuilder()
                .setDeleted(DeletedFilesProto.newBuilder().addFiles(file))
                .build();
    }

    private Said plan(List<ReplyProto> replies, String... arguments) throws Exception {
        return restore("--dry-run", replies, arguments);
    }

    private Said restore(String mode, List<ReplyProto> replies, String... arguments) throws Exception {
        Path socket = directory.resolve("socket");
        Files.deleteIfExists(socket);
        List<String> command = new ArrayList<>(List.of("restore", mode, "--socket", socket.toString()));
        command.addAll(List.of(arguments));
        FutureTask<Said> said = new FutureTask<>(() -> Said.run("", command));
        try (ServerSocketChannel server = ControlSocket.listen(socket)) {
            new Thread(said).start();
            try (MessageChannel channel = new MessageChannel(server.accept())) {
                channel.greet();
                channel.receive();
                for (ReplyProto reply : replies) {
                    channel.send(reply);
                }
                channel.send(ReplyProto.newBuilder().setDone(done).build());
                return said.get();
            }
        }
    }

    @Test
    void deletesThatAreFarApartAreNotUndoneTogether() throws Exception {
        Said said = plan(TWO_EVENTS, "d/");

        assertThat(said.code()).isEqualTo(ExitCode.REFUSED.number());
        assertThat(said.err()).contains("--since", "only the last removal (1 file)");
    }

    @Test
    void sinceLeavesOutEarlierDeletes() throws Exception {
        assertThat(plan(TWO_EVENTS, "d/", "--since", "10h").succeeds().out().lines())
                .containsExactly("d/mistake would be restored");
    }

    @Test
    void theListIsGroupedByExactTimeAndJsonStaysInTheOrderOfPaths() throws Exception {
        Said said = restore("--list", COMPACTION_AND_MISTAKE).succeeds();

        assertThat(said.out()).hasLineCount(3).containsSubsequence("d/a", "d/z", "d/merged");
        assertThat(said.err().lines())
                .containsExactly(
                        "Removal of 2 files: --removed-from 2026-03-01T12:00:00Z --removed-until 2026-03-01T12:00:00Z",
                        "Removal of 1 file: --removed-from 2026-03-01T12:00:00.001Z --removed-until 2026-03-01T12:00:00.001Z");
        assertThat(restore("--list", COMPACTION_AND_MISTAKE, "--json").out())
                .hasLineCount(3)
                .containsSubsequence("d/a", "d/merged", "d/z");
    }

    @Test
    void boundsSelectAnEarlierRemovalInAnyZone() throws Exception {
        Said said =
                plan(COMPACTION_AND_MISTAKE, "d/", "--removed-from=2026-03-01T13:00+01:00", "--removed-until=" + NOON);

        assertThat(said.succeeds().out().lines()).containsExactly("d/a would be restored", "d/z would be restored");
        assertThat(said.err()).isEmpty();
    }

    @Test
    void theTimesOfAnotherMemberRestoreNothing() throws Exception {
        Said said = plan(COMPACTION_AND_MISTAKE, "d/", "--removed-from=" + NOON.plusMillis(2));

        assertThat(said.code()).isEqualTo(ExitCode.NOT_FOUND.number());
        assertThat(said.err()).contains("Each member records its own times");
    }

    @Test
    void onlyAnUnboundedDirectoryWithARecentFileGetsTheWarning() throws Exception {
        List<ReplyProto> oldFiles = List.of(deleted("d/a", Duration.ofMinutes(1)), deleted("d/b", Duration.ZERO));

        assertThat(plan(COMPACTION_AND_MISTAKE, "d/").succeeds().err()).contains("a merged file with its inputs");
        assertThat(plan(COMPACTION_AND_MISTAKE, "d/a", "d/merged").succeeds().err())
                .isEmpty();
        assertThat(plan(COMPACTION_AND_MISTAKE, "d/", "--since=36500d")
                        .succeeds()
                        .err())
                .isEmpty();
        assertThat(plan(oldFiles, "d/").succeeds().err()).isEmpty();
    }

    @Test
    void theSuggestedCommandCoversTheSpreadTimesOfAnOlderNode() throws Exception {
        done = DoneProto.getDefaultInstance();
        List<ReplyProto> replies = List.of(
                deleted("-it's/input", Instant.EPOCH, NOON),
                deleted("-it's/merged", NOON, NOON.plusMillis(500)),
                deleted("-it's/other", NOON, NOON.plusMillis(503)));

        assertThat(plan(replies, "--replace", "--copies=3", "--", "-it's/").err())
                .contains(
                        "(2 files)",
                        "--removed-from 2026-03-01T12:00:00.500Z --removed-until 2026-03-01T12:00:00.503Z --socket ",
                        " --copies 3 --replace -- '-it'\\''s/'");
    }

    @Test
    void impossibleBoundsAreRejected() {
        assertRejected("'2026-03-01T12:00' is not a time with a zone", "d/", "--removed-from=2026-03-01T12:00");
        assertRejected("exchange them", "d/", "--removed-from=" + NOON, "--removed-until=" + Instant.EPOCH);
        assertRejected("leave out either", "--from=backups", "--removed-until=" + NOON);
        assertRejected("takes none of", "--list", "--removed-from=" + NOON);
    }

    private void assertRejected(String message, String... arguments) {
        List<String> command = new ArrayList<>(List.of("restore", "--dir", directory.toString()));
        command.addAll(List.of(arguments));
        Said said = Said.run("", command);

        assertThat(said.code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(said.err()).contains(message);
    }

    @Test
    void noOlderVersionIsTakenWhileTheLastOneStillHasItsPath() throws Exception {
        ReplyProto outdated = ReplyProto.newBuilder()
                .setFinding(FindingProto.newBuilder().setPath(ByteString.copyFromUtf8("a")))
                .build();

        Said said = plan(List.of(outdated, deleted("a", Duration.ofHours(1))), "a", "--replace");

        assertThat(said.code()).isEqualTo(ExitCode.NOT_FOUND.number());
        assertThat(said.out()).isEmpty();
        assertThat(said.err()).contains("has not finished its last change");
    }
}
