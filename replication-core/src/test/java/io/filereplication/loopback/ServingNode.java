package io.filereplication.loopback;

import io.filereplication.FileEntry;
import io.filereplication.FileToHold;
import io.filereplication.GroupId;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.serve.FileServer;
import io.filereplication.serve.ServeCapacity;
import io.filereplication.serve.ServeConfig;
import io.filereplication.store.FileSource;
import io.filereplication.testing.MapManifest;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.time.ManualScheduler;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.wire.Credentials;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;

/** A file server with a manifest and files in memory. */
public final class ServingNode {
    public static final GroupId GROUP = GroupId.of("00000000-0000-0000-0000-00000000a1b2");
    public static final String CLUSTER = "test-cluster";

    public final NodeId id;
    public final MapManifest manifest = new MapManifest();
    public final ServedFiles files = new ServedFiles();
    public final Set<NodeId> members = new HashSet<>();
    public final List<FileEntry> reverified = new ArrayList<>();
    /** Files that other nodes asked this node to hold. */
    public final List<FileToHold> held = new ArrayList<>();
    /** True if this node wants the requested files. */
    public boolean wants = true;

    public final BandwidthLimits<NodeId> incoming;
    public final BandwidthLimits<NodeId> outgoing;
    private long restarts;
    public final ServeCapacity capacity;
    private FileSource served = files;
    private FileServer server;

    public ServingNode(NodeId id, Set<NodeId> members, ServeConfig config, ManualScheduler scheduler) {
        this.id = id;
        this.members.addAll(members);
        this.incoming = new BandwidthLimits<>(scheduler);
        this.outgoing = new BandwidthLimits<>(scheduler);
        this.capacity = new ServeCapacity(config, incoming, outgoing, scheduler);
        this.server = newServer(0);
    }

    /** Returns the secret of the test cluster. */
    public static ClusterSecrets secrets() {
        return ClusterSecrets.of("k1", SampleFiles.content(4711, 32));
    }

    /** Returns the credentials of {@code self} in the test cluster. */
    public static Credentials credentials(NodeId self) {
        return new Credentials(secrets(), CLUSTER, GROUP, self);
    }

    private boolean reverify(FileEntry entry) {
        return wants && reverified.add(entry);
    }

    private FileServer newServer(long seed) {
        return new FileServer(
                credentials(id),
                manifest,
                served,
                () -> members,
                this::reverify,
                this::hold,
                capacity,
                new Random(id.hashCode() + seed));
    }

    /** Answers that this node holds all requested files. */
    public List<HoldAnswer> hold(NodeId requester, List<FileToHold> files, boolean awaitsLargeFiles) {
        held.addAll(files);
        return files.stream()
                .map(file -> HoldAnswer.held(manifest.round(), file.sizeBytes()))
                .toList();
    }

    public FileServer server() {
        return server;
    }

    /** Restarts the server with the same disk and without its sessions. */
    public void restart() {
        server.close();
        server = newServer(++restarts);
    }

    /** Serves {@code others} instead of {@link #files}. */
    public void serve(FileSource others) {
        served = others;
        restart();
    }

    /** Registers and stores {@code content}. */
    public FileEntry hold(String path, long index, byte[] content) {
        FileEntry entry = SampleFiles.entry(path, index, id, content);
        manifest.register(entry);
        files.put(entry, content);
        return entry;
    }
}
