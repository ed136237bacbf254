package io.filereplication.snapshots;

import io.filereplication.StorageException;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.example.RocksStateMachine;
import io.filereplication.plugin.FileReplicationPlugin;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;

/** One server, running or stopped, with a state machine of the application in each group. */
final class SnapshotMember extends Member {
    private static final Pattern PARTIAL = Pattern.compile(".*/partial/[0-9a-f]{64}");

    /** The state machines of the tests. The examples have a value for each number. */
    enum Store {
        NUMBERS,
        ROCKS,
        /** Writes its checkpoints on demand, and is not wrapped. */
        SQLITE
    }

    final NumbersStateMachine.Controls controls = new NumbersStateMachine.Controls();
    private final Map<RaftGroupId, StateMachine> stateMachines = new ConcurrentHashMap<>();
    private FileReplicationPlugin plugin;

    Store store = Store.NUMBERS;
    /** Uses the plugin instead of Ratis's own transfer. */
    boolean ships = !Boolean.getBoolean("snapshots.stock");

    /** Gives the server a group without data stream addresses, as an application without the plugin does. */
    boolean omitsAddresses;
    /** The peers for the plugin's builder. */
    List<RaftPeer> addresses = List.of();

    Supplier<Parameters> parameters = Parameters::new;
    private OptionalLong incoming = OptionalLong.empty();

    SnapshotMember(RaftPeer peer, Path directory, RaftProperties properties) {
        super(peer, directory, properties);
    }

    /** Limits the bandwidth of downloads, now and after each start. Empty is unlimited. */
    void limitDownloads(OptionalLong bytesPerSecond) {
        incoming = bytesPerSecond;
        if (plugin != null) {
            plugin.limitIncoming(bytesPerSecond, OptionalLong.empty());
        }
    }

    /** Starts the server with what is on its disk. A group without peers waits until the others add this member. */
    @Override
    public void start(RaftGroup group) throws IOException {
        RaftProperties own = serverProperties();
        RaftConfigKeys.DataStream.setType(own, SupportedDataStreamType.NETTY);
        if (store == Store.SQLITE) {
            RaftServerConfigKeys.Log.Appender.setInstallSnapshotEnabled(own, false);
        }
        Parameters used = parameters.get();
        stateMachines.clear();
        StateMachine.Registry registry = this::newStateMachine;
        if (ships) {
            try {
                plugin = FileReplicationPlugin.newBuilder()
                        .setServerId(peer().getId())
                        .setProperties(own)
                        .setParameters(used)
                        .setSecrets(TestCluster.secrets())
                        .setDataStreamAddresses(addresses)
                        .shipSnapshots()
                        .build();
            } catch (StorageException e) {
                throw new IOException(e);
            }
            plugin.limitIncoming(incoming, OptionalLong.empty());
            registry = store == Store.SQLITE ? registry : plugin.registry(registry);
        }
        RaftServer server = serve(
                RaftServer.newBuilder()
                        .setGroup(omitsAddresses ? withoutAddresses(group) : group)
                        .setProperties(own)
                        .setParameters(used)
                        .setStateMachineRegistry(registry),
                plugin == null ? () -> {} : plugin);
        if (plugin != null) {
            plugin.start(server);
        }
    }

    private static RaftGroup withoutAddresses(RaftGroup group) {
        return RaftGroup.valueOf(
                group.getGroupId(),
                group.getPeers().stream()
                        .map(peer -> RaftPeer.newBuilder()
                                .setId(peer.getId())
                                .setAddress(peer.getAddress())
                                .build())
                        .toList());
    }

    private StateMachine newStateMachine(RaftGroupId group) {
        StateMachine made = switch (store) {
            case NUMBERS -> new NumbersStateMachine(controls);
            case ROCKS -> new RocksStateMachine();
            case SQLITE -> new ControlledSqlite(plugin, Path.of(directory() + "-sqlite", group.toString()), controls);
        };
        stateMachines.put(group, made);
        return made;
    }

    /** The application's own state machine. With the plugin, Ratis has a wrapper around it. */
    StateMachine stateMachine(RaftGroupId group) {
        return stateMachines.get(group);
    }

    NumbersStateMachine numbers(RaftGroupId group) {
        return (NumbersStateMachine) stateMachine(group);
    }

    /** Number of snapshots that this process has installed. Not for RocksDB. */
    int installed(RaftGroupId group) {
        return stateMachine(group) instanceof ControlledSqlite sqlite
                ? sqlite.installed()
                : numbers(group).installed();
    }

    long applied(RaftGroupId group) {
        return stateMachine(group).getLastAppliedTermIndex().getIndex();
    }

    /**
     * Runs this stopped member in a process of its own, which ends at this step of its next installation, or when it
     * has passed this number.
     */
    Process startProcess(RaftGroup group, String lastStep, long lastNumber) throws IOException, InterruptedException {
        List<String> command = MemberProcess.java();
        command.addAll(List.of(
                "-Dsnapshots.store=" + store,
                // A killed process cannot delete the native libraries of SQLite and RocksDB.
                "-Djava.io.tmpdir=" + directory().getParent(),
                MemberProcess.class.getName(),
                directory().toString(),
                lastStep,
                Long.toString(lastNumber),
                Long.toString(incoming.orElse(Long.MAX_VALUE)),
                group.getGroupId().getUuid().toString(),
                MemberProcess.format(peer())));
        group.getPeers().forEach(member -> command.add(MemberProcess.format(member)));
        return new ProcessBuilder(command)
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
    }

    boolean needsSnapshot(RaftGroupId group) {
        return plugin.snapshotDownload(group).isPresent();
    }

    /** The state of the download in words; empty if there is none. */
    String download(RaftGroupId group) {
        return plugin.snapshotDownload(group).map(Object::toString).orElse("");
    }

    /** Some bytes of a snapshot's file are here, but not all of them. */
    boolean isDownloading() throws IOException {
        try (Stream<Path> files = Files.walk(directory())) {
            return files.anyMatch(file ->
                    PARTIAL.matcher(file.toString()).matches() && file.toFile().length() > 0);
        } catch (UncheckedIOException e) {
            return false; // A directory has just gone.
        }
    }

    /** The content of the state machine. The examples have no hash. */
    NumbersStateMachine.State state(RaftGroupId group) {
        if (store == Store.NUMBERS) {
            return numbers(group).state();
        }
        if (!value(group, "invented").isEmpty()) {
            throw new AssertionError(id() + " has applied an entry that was never committed");
        }
        long last = 0;
        long gaps = 0;
        for (long number = 1; number <= last + 100; number++) {
            String value = value(group, "n" + number);
            if (value.equals(Long.toString(number))) {
                gaps += number - last - 1;
                last = number;
            } else if (!value.isEmpty()) {
                throw new IllegalStateException("n" + number + " is " + value);
            }
        }
        return new NumbersStateMachine.State(last, gaps, 0);
    }

    String value(RaftGroupId group, String key) {
        return stateMachine(group)
                .query(Message.valueOf(key))
                .join()
                .getContent()
                .toStringUtf8();
    }

    @Override
    public void stop() {
        super.stop();
        plugin = null;
    }

    @Override
    public String describe(RaftGroupId group) {
        try {
            SnapshotInfo snapshot = stateMachine(group).getLatestSnapshot();
            return super.describe(group) + " applied " + applied(group) + " snapshot "
                    + (snapshot == null ? "none" : snapshot.getTermIndex()) + " state " + state(group);
        } catch (RuntimeException e) {
            return super.describe(group) + " " + e;
        }
    }
}
