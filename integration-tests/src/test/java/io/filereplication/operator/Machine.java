package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ReplicationFilter;
import io.filereplication.cluster.Member;
import io.filereplication.operator.Ledger.Sample;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.status.NodeStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.Predicate;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftPeer;

/**
 * A member whose id changes: a disk with the settings of a node, and the node's process while it runs. One thread uses
 * it at a time.
 */
final class Machine extends Member {
    final int number;
    private final Path disk;
    /** Earlier states of the disk under the present id, to which it can be rolled back. */
    private final List<DiskImage> images = new ArrayList<>();

    private int generation;
    private Optional<Entry> entry = Optional.empty();
    private boolean isFiltered;
    private boolean hasDamagedStorage;
    private Optional<InProcessNode> process = Optional.empty();
    private Optional<Sample> sampleAtStop = Optional.empty();
    private Optional<String> startFailure = Optional.empty();

    /** How the settings lead a node into the group. */
    enum Entry {
        LISTED,
        LISTED_AND_JOINING,
        JOINING,
        /** Waits until an operator adds it. */
        OUTSIDE
    }

    Machine(int number, RaftPeer peer, Path disk, RaftProperties properties) {
        super(peer, disk, properties);
        this.number = number;
        this.disk = disk;
    }

    /** Gives the machine the settings of a new node, such as {@code n3b} for the second node of machine 3. */
    void install(Entry way, boolean filtered) {
        generation++;
        entry = Optional.of(way);
        isFiltered = filtered;
    }

    /** Makes the stopped machine a spare. */
    void uninstall(boolean keepsFiles) throws IOException {
        DiskImage.EMPTY.restore(disk, (keepsFiles ? Part.RAFT_DIRECTORY : Part.EVERYTHING).in(DiskImage.EMPTY));
        images.clear();
        hasDamagedStorage &= keepsFiles;
        entry = Optional.empty();
        sampleAtStop = Optional.empty();
        startFailure = Optional.empty();
    }

    @Override
    public String id() {
        return "n" + number + Integer.toString(generation + 9, Character.MAX_RADIX);
    }

    boolean isSpare() {
        return entry.isEmpty();
    }

    Entry entry() {
        return entry.orElseThrow();
    }

    /** Takes effect at the next start. */
    void enterBy(Entry way) {
        entry = Optional.of(way);
    }

    boolean isFiltered() {
        return isFiltered;
    }

    /** Takes effect at the next start. */
    void liftFilter() {
        isFiltered = false;
    }

    ReplicationFilter filter() {
        return isFiltered ? (path, attributes) -> !path.startsWith(Workload.HOT) : ReplicationFilter.ALL;
    }

    /** A node keeps the files that it has put, whatever its filter says. */
    Predicate<FileEntry> wanted() {
        ReplicationFilter filter = filter();
        String id = id();
        return file -> filter.wants(file.path(), file.attributes())
                || file.originNodeId().value().equals(id);
    }

    /** A directory for views and backups. */
    Path scratch() {
        return disk.resolveSibling("views-" + number);
    }

    @Override
    public boolean isRunning() {
        return process.isPresent();
    }

    InProcessNode process() {
        return process.orElseThrow();
    }

    @Override
    public FileReplicationNode node() {
        return process().node();
    }

    NodeStatus status() {
        return node().group().members().here();
    }

    Optional<String> startFailure() {
        return startFailure;
    }

    void started(InProcessNode started) {
        process = Optional.of(started);
        startFailure = Optional.empty();
    }

    void failedToStart(String reason) {
        startFailure = Optional.of(reason);
    }

    @Override
    public void stop() {
        if (!isRunning()) {
            return;
        }
        try {
            process().close();
            sampleAtStop = lastSample();
            process = Optional.empty();
            images.add(DiskImage.read(disk));
        } catch (IOException | InterruptedException e) {
            throw new IllegalStateException(this + " has not stopped", e);
        }
    }

    /** Stops a node that reaches nobody, and undoes everything that its shutdown wrote. */
    void crash() throws IOException, InterruptedException {
        sampleAtStop = lastSample();
        process().awaitFlush();
        Optional<DiskImage> image = DiskImage.readStable(disk, links());
        process().close();
        process = Optional.empty();
        if (image.isPresent()) {
            DiskImage.delete(disk);
            Files.move(links(), disk);
            image.get().restore(disk, name -> true);
            images.add(image.get());
        }
    }

    void takeImage() throws IOException {
        DiskImage.readStable(disk, links()).ifPresent(images::add);
        DiskImage.delete(links());
    }

    private Path links() {
        return disk.resolveSibling("links-" + number);
    }

    void forgetImages() {
        images.clear();
    }

    /**
     * Then the journal may lack published files. The node takes these for the files of another program, and never
     * deletes them.
     */
    boolean hasDamagedStorage() {
        return hasDamagedStorage;
    }

    void lose(Part part) throws IOException {
        hasDamagedStorage |= part.touchesStorageRoot();
        DiskImage.EMPTY.restore(disk, part.in(DiskImage.read(disk)));
    }

    /** The newest image is the state of the stopped machine. */
    boolean canRollBack() {
        return images.size() > 1;
    }

    void rollBack(Part part, Random random) throws IOException {
        hasDamagedStorage |= part.touchesStorageRoot();
        int age = random.nextBoolean() ? 1 : 1 + random.nextInt(images.size() - 1);
        images.get(images.size() - 1 - age).restore(disk, part.in(DiskImage.read(disk)));
    }

    /** The newest manifest that the running process or the last one has shown. */
    Optional<Sample> lastSample() {
        return process.map(InProcessNode::lastSample).orElse(sampleAtStop);
    }

    Map<FilePath, FileEntry> manifest() {
        return lastSample().orElseThrow().files();
    }

    /** The state for the report of a failure. */
    String describe() {
        String name = id() + " (" + entry() + (isFiltered ? ", filtered" : "") + ") ";
        if (!isRunning()) {
            return name
                    + startFailure.map(reason -> "does not start: " + reason).orElse("is stopped");
        }
        NodeStatus status = status();
        return name + status.role() + " of term " + status.term() + ", leader " + status.leader() + ", committed "
                + status.committedIndex() + ", applied " + status.appliedIndex() + ", has files up to "
                + status.caughtUpIndex() + ", members "
                + status.members().stream().map(NodeStatus.Member::id).toList() + ", " + status.problems() + " "
                + status.failures().stream().limit(2).toList();
    }
}
