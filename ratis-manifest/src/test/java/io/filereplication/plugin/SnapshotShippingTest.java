package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.StorageException;
import io.filereplication.shipping.ShippedStateMachine;
import io.filereplication.wire.ClusterSecrets;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.RaftServerConfigKeys.Log.Appender;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Checks which state machines the plugin wraps. */
class SnapshotShippingTest {
    private static final RaftGroupId GROUP = RaftGroupId.randomId();

    private final RaftProperties properties = EmbeddedMember.withoutTls();

    private static class Fetching extends BaseStateMachine {
        @Override
        public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
            return CompletableFuture.completedFuture(first);
        }
    }

    @BeforeEach
    void requiredSettings() {
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
    }

    private static FileReplicationPlugin plugin(RaftProperties properties) throws StorageException {
        return FileReplicationPlugin.newBuilder()
                .setServerId(RaftPeerId.valueOf("n1"))
                .setProperties(properties)
                .setParameters(new Parameters())
                .setSecrets(ClusterSecrets.of("test", new byte[32]))
                .shipSnapshots()
                .build();
    }

    private static boolean ships(RaftProperties properties, StateMachine own) throws StorageException {
        try (FileReplicationPlugin plugin = plugin(properties)) {
            assertThat(Appender.installSnapshotEnabled(properties)).isFalse();
            return plugin.wrap(GROUP, own) instanceof ShippedStateMachine;
        }
    }

    @Test
    void anApplicationsOwnTransferStaysInCharge() throws StorageException {
        Appender.setInstallSnapshotEnabled(properties, false);
        StateMachine withHandler = new BaseStateMachine() {
            @Override
            public FollowerEventApi followerEvent() {
                return new Fetching();
            }
        };

        assertThat(ships(properties, new Fetching())).isFalse();
        assertThat(ships(properties, withHandler)).isFalse();
    }

    @Test
    void theApplicationMaySwitchRatisOffAfterThePluginIsBuilt() throws StorageException {
        try (FileReplicationPlugin plugin = plugin(properties)) {
            Appender.setInstallSnapshotEnabled(properties, false);
            StateMachine own = new Fetching();

            assertThat(plugin.registry(group -> own).apply(GROUP)).isSameAs(own);
        }
    }

    @Test
    void theSettingAloneIsNoTransfer() throws StorageException {
        Appender.setInstallSnapshotEnabled(properties, false);

        assertThat(ships(properties, new BaseStateMachine())).isTrue();
    }

    private static class Logging extends BaseStateMachine {
        @Override
        public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
            if (LOG.isInfoEnabled()) {
                LOG.info("{} as {} needs entry {}", getId(), role.getRole(), first.getIndex());
            }
            return super.notifyInstallSnapshotFromLeader(role, first);
        }
    }

    @Test
    void aHandlerThatOnlyLogsIsNoTransfer() throws StorageException {
        Appender.setInstallSnapshotEnabled(properties, false);
        StateMachine callsSuper = new Logging() {
            @Override
            public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
                System.out.println("needs " + first);
                return super.notifyInstallSnapshotFromLeader(role, first);
            }
        };
        StateMachine returnsNull = new BaseStateMachine() {
            @Override
            public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
                return CompletableFuture.completedFuture(null);
            }
        };

        assertThat(ships(properties, new Logging())).isTrue();
        assertThat(ships(properties, callsSuper)).isTrue();
        assertThat(ships(properties, returnsNull)).isTrue();
    }

    @Test
    void aHandlerThatMayDoMoreThanLogStaysInCharge() throws StorageException {
        Appender.setInstallSnapshotEnabled(properties, false);
        CompletableFuture<TermIndex> transfer = new CompletableFuture<>();
        StateMachine inherits = new Fetching() {
            @Override
            public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
                LOG.info("needs {}", first);
                return super.notifyInstallSnapshotFromLeader(role, first);
            }
        };
        StateMachine fetchesInTheBackground = new Logging() {
            @Override
            public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
                transfer.complete(first);
                return super.notifyInstallSnapshotFromLeader(role, first);
            }
        };
        StateMachine returnsAField = new BaseStateMachine() {
            @Override
            public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
                return transfer;
            }
        };
        StateMachine returnsNullAtTimes = new BaseStateMachine() {
            @Override
            public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
                return CompletableFuture.completedFuture(role.hasFollowerInfo() ? first : null);
            }
        };

        assertThat(ships(properties, inherits)).isFalse();
        assertThat(ships(properties, fetchesInTheBackground)).isFalse();
        assertThat(ships(properties, returnsAField)).isFalse();
        assertThat(ships(properties, returnsNullAtTimes)).isFalse();
    }

    @Test
    void theSettingOfAnEarlierPluginIsNotTakenForTheApplications() throws StorageException {
        assertThat(ships(properties, new Fetching())).isTrue();

        assertThat(ships(properties, new Fetching())).isTrue();
        assertThat(ships(new RaftProperties(properties), new Fetching())).isTrue();
    }

    @Test
    void unwrapReturnsTheApplicationsStateMachine() throws StorageException {
        StateMachine own = new BaseStateMachine();
        try (FileReplicationPlugin plugin = plugin(properties)) {
            assertThat(FileReplicationPlugin.unwrap(plugin.wrap(GROUP, own))).isSameAs(own);
            assertThat(FileReplicationPlugin.unwrap(own)).isSameAs(own);
        }
    }

    @Test
    void aWrappedStateMachineServesOnlyItsGroup() throws StorageException {
        RaftGroupId other = RaftGroupId.randomId();
        try (FileReplicationPlugin plugin = plugin(properties)) {
            StateMachine wrapped = plugin.wrap(GROUP, new BaseStateMachine());

            assertThatThrownBy(() -> wrapped.initialize(null, other, null))
                    .hasMessageContainingAll(GROUP.toString(), other.toString(), "wrap()");
        }
    }
}
