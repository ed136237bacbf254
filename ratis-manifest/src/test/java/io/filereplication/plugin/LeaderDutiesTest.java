package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.ApplyOutcome;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Session;
import io.filereplication.manifest.proto.ManifestProtocol.LogEntryProto;
import io.filereplication.manifest.proto.ManifestProtocol.OpenProto;
import io.filereplication.time.ManualScheduler;
import io.filereplication.upgrade.FormatUpgrade;
import io.filereplication.upgrade.LeaderDuties;
import io.filereplication.write.Writer;
import io.filereplication.write.WriterSettings;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A leader's duties during a rolling upgrade. This build understands a newer log format than the enabled one. */
final class LeaderDutiesTest {
    private static final NodeId SELF = NodeId.of("n1");
    private static final NodeId OTHER = NodeId.of("n2");
    private static final int NEWER = LogEntries.FORMAT + 1;

    private final ManualScheduler time = new ManualScheduler();
    private final Manifest manifest = new Manifest(new GroupId(new UUID(1, 2)));
    private final Writer writer =
            new Writer(SELF, new UUID(3, 4), manifest, this::propose, time, WriterSettings.defaults());
    private final List<Integer> enabled = new ArrayList<>();
    private boolean isLeader = true;
    private Set<NodeId> members = Set.of(SELF, OTHER);
    private final List<NodeId> handOvers = new ArrayList<>();
    private int failingHandOvers;

    @BeforeEach
    void begin(@TempDir Path directory) {
        writer.start();
        NodeLog log = NodeLog.of(NodeId.of("n1"), null, time);
        FormatUpgrade upgrade = new FormatUpgrade(
                manifest,
                NEWER,
                () -> members,
                writer,
                directory.resolve("upgrade"),
                () -> Instant.EPOCH.plusNanos(time.nanoTime()),
                log);
        new LeaderDuties(manifest, () -> isLeader, () -> members, upgrade, this::handOver, time, log).begin();
    }

    private void handOver(NodeId successor) throws IOException {
        handOvers.add(successor);
        if (failingHandOvers-- > 0) {
            throw new IOException("nobody wants it, on purpose");
        }
        isLeader = false;
    }

    private ByteString propose(ByteString entry) throws IOException {
        LogEntryProto proposed = LogEntryProto.parseFrom(entry);
        if (proposed.hasOpen()) {
            OpenProto newer = proposed.getOpen().toBuilder().setFormat(NEWER).build();
            return apply(proposed.toBuilder().setOpen(newer).build().toByteString());
        }
        enabled.add(proposed.getChanges().getEnablesFormat());
        throw new IOException("not applied, because this manifest would stop");
    }

    private ByteString apply(ByteString entry) {
        return manifest.apply(manifest.appliedIndex() + 1, entry) instanceof ApplyOutcome.Applied applied
                ? applied.reply()
                : ByteString.EMPTY;
    }

    /** Starts the other member with a build that understands {@code format}. */
    private void startOther(int format) {
        Session present = manifest.session(OTHER);
        long replaced = present == null ? Session.NONE : present.epoch();
        UUID process = UUID.randomUUID();
        LogEntryProto.Builder entry = LogEntryProto.newBuilder()
                .setMagic(magic())
                .setFormat(LogEntries.FORMAT)
                .setNode(OTHER.value())
                .setOpen(OpenProto.newBuilder()
                        .setProcessHigh(process.getMostSignificantBits())
                        .setProcessLow(process.getLeastSignificantBits())
                        .setReplacedEpoch(replaced)
                        .setFormat(format));
        assertThat(apply(entry.build().toByteString())).isNotEqualTo(ByteString.EMPTY);
    }

    private static int magic() {
        try {
            return LogEntryProto.parseFrom(LogEntries.open(SELF, new UUID(1, 1), 0))
                    .getMagic();
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void theLeaderEnablesAFormatWhenTheDayIsOver() {
        startOther(NEWER);
        time.advance(FormatUpgrade.ROLLBACK_WINDOW);
        assertThat(enabled).isEmpty();

        time.advance(Duration.ofMinutes(1));
        assertThat(enabled).contains(NEWER);
        assertThat(handOvers).isEmpty();
    }

    @Test
    void aLeaderThatDoesNotUnderstandTheLogHandsOverTheLeadUntilItWorks() {
        NodeId upgraded = OTHER;
        startOther(NEWER);
        members = Set.of(SELF, upgraded, NodeId.of("n0"));
        time.advance(Duration.ofMinutes(1));
        assertThat(handOvers).isEmpty();
        failingHandOvers = 2;
        assertThat(apply(LogEntryProto.newBuilder()
                        .setMagic(magic())
                        .setFormat(LogEntries.FORMAT + 1)
                        .setNode("n2")
                        .build()
                        .toByteString()))
                .isEqualTo(ByteString.EMPTY);

        time.advance(Duration.ofMinutes(1));

        assertThat(handOvers).hasSize(3).doesNotHaveDuplicates();
        assertThat(handOvers.get(0)).isIn(upgraded, SELF);
        assertThat(isLeader).isFalse();
        assertThat(enabled).isEmpty();
    }
}
