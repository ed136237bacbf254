package io.filereplication.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.manifest.ApplyOutcome;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Session;
import io.filereplication.manifest.proto.ManifestProtocol.LogEntryProto;
import io.filereplication.time.Callbacks;
import io.filereplication.time.ManualScheduler;
import io.filereplication.write.Writer;
import io.filereplication.write.WriterSettings;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A rolling upgrade to a build with a newer log format, as seen by node n1. */
final class FormatUpgradeTest {
    private static final NodeId SELF = NodeId.of("n1");
    private static final NodeId OTHER = NodeId.of("n2");
    private static final int OLD = 1;
    private static final int NEW = LogEntries.FORMAT;

    private final Manifest manifest = new Manifest(new GroupId(new UUID(1, 2)));
    /** The formats that this process has tried to enable. */
    private final List<Integer> enabled = new ArrayList<>();

    private Set<NodeId> members = Set.of(SELF, OTHER);
    private FormatUpgrade upgrade;

    private ManualScheduler scheduler = new ManualScheduler();

    /** Starts a new process of this node. Its build understands {@code format}. */
    private void start(int format) {
        enabled.clear();
        scheduler = new ManualScheduler();
        Writer writer = new Writer(
                SELF,
                UUID.randomUUID(),
                manifest,
                new Writer.Log() {
                    @Override
                    public ByteString propose(ByteString entry) throws IOException {
                        return FormatUpgradeTest.this.propose(entry, format);
                    }

                    @Override
                    public boolean hasLeader() {
                        return true;
                    }
                },
                scheduler,
                new Callbacks(Runnable::run),
                WriterSettings.defaults());
        upgrade = new FormatUpgrade(manifest, () -> members, writer);
        writer.start();
        scheduler.advance(Duration.ofSeconds(1));
        assertThat(writer.opened()).isDone();
    }

    private ByteString propose(ByteString entry, int format) throws IOException {
        LogEntryProto.Builder proposed = LogEntryProto.parseFrom(entry).toBuilder();
        if (!proposed.hasOpen()) {
            enabled.add(proposed.getChanges().getEnablesFormat());
            throw new IOException("not applied, so that the test can go on in the old format");
        }
        proposed.getOpenBuilder().setFormat(format);
        return ((ApplyOutcome.Applied) manifest.apply(
                        manifest.appliedIndex() + 1, proposed.build().toByteString()))
                .reply();
    }

    /** Starts a new process of the other member. */
    private void startOther(int format) throws IOException {
        Session replaced = manifest.session(OTHER);
        LogEntryProto.Builder entry = LogEntryProto.parseFrom(
                LogEntries.open(OTHER, UUID.randomUUID(), replaced == null ? Session.NONE : replaced.epoch()))
                .toBuilder();
        entry.getOpenBuilder().setFormat(format);
        manifest.apply(manifest.appliedIndex() + 1, entry.build().toByteString());
        assertThat(manifest.session(OTHER).format()).isEqualTo(format);
    }

    @BeforeEach
    void upgradeThisNode() throws IOException {
        startOther(OLD);
        start(NEW);
    }

    @Test
    void theLastMemberEnablesTheFormatWhenItsSessionOpens() throws Exception {
        startOther(NEW);

        upgrade.start(scheduler);
        scheduler.runAll();

        assertThat(enabled).containsExactly(NEW);
    }

    @Test
    void theFormatWaitsForOlderAndUnknownMembers() throws Exception {
        upgrade.start(scheduler);
        scheduler.advance(Duration.ofMinutes(1));
        members = Set.of(SELF, OTHER, NodeId.of("n3"));
        startOther(NEW);
        scheduler.advance(Duration.ofMinutes(1));
        members = Set.of();
        scheduler.advance(Duration.ofMinutes(1));
        assertThat(enabled).isEmpty();

        members = Set.of(SELF, OTHER);
        scheduler.advance(Duration.ofSeconds(5));
        assertThat(enabled).contains(NEW);
    }

    @Test
    void thePollsEndWhenTheFormatIsEnabled() throws Exception {
        upgrade.start(scheduler);
        startOther(NEW);
        manifest.apply(
                manifest.appliedIndex() + 1,
                LogEntries.changes(OTHER, manifest.session(OTHER).epoch(), 1, List.of(), 0, NEW));
        scheduler.advance(Duration.ofSeconds(5));

        members = null; // a further poll would fail
        scheduler.advance(Duration.ofMinutes(1));

        assertThat(upgrade.enableNow(Set.of())).isEqualTo(NEW);
        assertThat(enabled).isEmpty();
    }

    @Test
    void anOperatorHearsWhichMembersAreInTheWay() throws Exception {
        startOther(OLD);
        members = Set.of(SELF, OTHER, NodeId.of("n3"));
        assertThatThrownBy(() -> upgrade.enableNow(Set.of()))
                .hasMessageContaining("format " + NEW + " is not enabled")
                .hasMessageContaining("[n2, n3]");
        assertThatThrownBy(() -> upgrade.enableNow(Set.of(NodeId.of("n3"))))
                .as("n3 is a listener that is down")
                .hasMessageContaining("[n2]");
        assertThat(enabled).isEmpty();
    }
}
