package io.filereplication.plugin;

import io.filereplication.NodeId;
import io.filereplication.beside.GroupRecord;
import io.filereplication.beside.RecordFormat;
import io.filereplication.durability.Trace;
import io.filereplication.setup.EarlierStarts;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.UUID;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;

/** The scenarios of {@code DurabilityTest} for the directories and markers of groups. */
public final class PluginSyncs {
    private static final RaftGroupId GROUP = RaftGroupId.valueOf(new UUID(1, 2));
    private static final String NAME = GROUP.getUuid().toString();

    private PluginSyncs() {}

    private static RaftProperties properties(Trace trace) {
        RaftProperties properties = EmbeddedMember.withoutTls();
        RaftServerConfigKeys.setStorageDir(properties, List.of(trace.directory().toFile()));
        return properties;
    }

    private static FileGroupDirectories directories(Trace trace) throws IOException {
        Files.createDirectory(trace.directory().resolve(NAME));
        return new FileGroupDirectories(GROUP, properties(trace));
    }

    public static void eachRenameOfAGroupsDirectoryIsDurable(Trace trace) throws Exception {
        FileGroupDirectories directories = directories(trace);
        trace.of(directories::hideIfEmpty).is("""
                rename <uuid> <uuid>.without-log
                fsync .
                """);
        trace.of(directories::unhide).is("""
                rename <uuid>.without-log <uuid>
                fsync .
                """);
        trace.of(directories::setAside).is("""
                rename <uuid> <uuid>.removed
                fsync .
                """);
        trace.of(directories::bringBack).is("""
                rename <uuid>.removed <uuid>
                fsync .
                """);
        trace.of(() -> directories.keepAsEarlier(null)).is("""
                rename <uuid> <uuid>.removed
                fsync .
                rename <uuid>.removed <uuid>-earlier-unknown
                fsync .
                """);
    }

    public static void aLogHasLostItsNameBeforeItIsDeleted(Trace trace) throws Exception {
        FileGroupDirectories directories = directories(trace);
        trace.write(NAME + "/log", "entries");
        trace.of(directories::deleteLog).is("""
                rename <uuid> <uuid>.removed
                fsync .
                rename <uuid>.removed <uuid>.removed-<uuid>
                fsync .
                delete <uuid>.removed-<uuid>/log
                delete <uuid>.removed-<uuid>
                fsync .
                """);
    }

    public static void theMarkersOfAGroupAreDurable(Trace trace) throws Exception {
        FileGroupDirectories directories = directories(trace);
        trace.of(directories::markEstablished).is("""
                create <uuid>/established
                fsync <uuid>/established
                fsync <uuid>
                """);
        trace.of(() -> directories.setJoined(true)).is("""
                create <uuid>.joined
                fsync <uuid>.joined
                fsync .
                """);
        trace.of(() -> new EarlierStarts(NodeId.of("n1"), properties(trace)).setRejected(GROUP, true))
                .is("""
                create <uuid>/setup-rejected
                fsync <uuid>/setup-rejected
                fsync <uuid>
                """);
        trace.of(() -> new GroupHomes(trace.directory(), GROUP, settings -> settings).register(GROUP))
                .is("""
                create group-<uuid>
                fsync group-<uuid>
                fsync .
                """);
    }

    public static void theRecordIsDurableBeforeTheMarkerOfAJoinIsDeleted(Trace trace) throws Exception {
        FileGroupDirectories directories = directories(trace);
        directories.setJoined(true);
        trace.write(NAME + ".members", "");
        trace.of(() -> RecordFormat.write(GroupRecord.NONE, directories, GROUP)).is("""
                create <uuid>.members.new
                write <uuid>.members.new
                fsync <uuid>.members.new
                rename <uuid>.members.new <uuid>.members
                fsync .
                delete <uuid>.joined
                """);
    }

    public static void theRootOfAnEarlierGroupIsAsideBeforeTheNewOneExists(Trace trace) throws Exception {
        trace.write("files/a", "bytes");
        trace.of(() -> GroupHomes.keepAsEarlier(trace.directory().resolve("files"), null))
                .is("""
                rename files files-earlier-unknown
                fsync .
                mkdir files
                """);
    }

    public static void aRootLosesItsFilesBeforeItsOwnDirectory(Trace trace) throws Exception {
        trace.write("files/a", "bytes");
        trace.write("files/.filereplication/lock", "");
        trace.of(() -> GroupHomes.deleteRoot(trace.directory().resolve("files")))
                .is("""
                create files/.filereplication/lock
                delete files/a
                fsync files
                delete files/.filereplication/lock
                delete files/.filereplication
                fsync files
                delete files
                """);
    }

    public static void theDirectoryOfCheckpointsIsDurable(Trace trace) throws Exception {
        RaftProperties properties = properties(trace);
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        RaftPeerId self = RaftPeerId.valueOf("n1");
        OpenSnapshotsTest.Database database = new OpenSnapshotsTest.Database();
        try (FileReplicationPlugin plugin = FileReplicationPlugin.newBuilder()
                .setServerId(self)
                .setProperties(properties)
                .setParameters(new Parameters())
                .setSecrets(ClusterSecrets.of("test", new byte[32]))
                .shipSnapshots()
                .build()) {
            RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.DISABLED); // It would open a port.
            try (RaftServer server = RaftServer.newBuilder()
                            .setServerId(self)
                            .setProperties(properties)
                            .setStateMachine(database)
                            .build();
                    RaftStorage storage = trace.openRaftStorage()) {
                trace.of(() -> plugin.openSnapshots(server, GROUP, storage, database, database)
                                .close())
                        .containing("^(mkdir|fsync) [^/]*(/.filereplication)?$")
                        .is("""
                        mkdir .filereplication-checkpoints
                        fsync .
                        mkdir .filereplication-checkpoints/.filereplication
                        fsync .filereplication-checkpoints
                        fsync .filereplication-checkpoints/.filereplication
                        fsync .filereplication-checkpoints
                        """);
            }
        }
    }
}
