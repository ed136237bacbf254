package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.ReplicationFilter;
import io.filereplication.cluster.Fr;
import io.filereplication.cluster.Member;
import io.filereplication.ids.MemberName;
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
import java.util.function.Supplier;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftPeer;

/**
 * A machine: a disk with the settings of a node, and the node's process while it runs. The machine keeps its name until
 * the operator erases it, and its node chooses the id. One thread uses it at a time.
 */
final class Machine extends Member {
    final int number;
    private final Path disk;
    /** Earlier states of the disk under the present id, to which it can be rolled back. */
    private final List<DiskImage> images = new ArrayList<>();

    private int generation;
    private String idOfImages = "";
    private Optional<Entry> entry = Optional.empty();
    private Duty duty = Duty.NEW;
    private boolean isFiltered;
    private boolean isListener;
    private boolean hasDamagedStorage;
    private Optional<InProcessNode> process = Optional.empty();
    private Optional<String> idAtStop = Optional.empty();
    private Optional<Sample> sampleAtStop = Optional.empty();
    private Optional<String> startFailure = Optional.empty();

    /** How the settings lead a node into the group. */
    enum Entry {
        /** With {@code node.join}, as the manual recommends. Only such a node replaces itself after a lost log. */
        JOINING,
        /** With {@code node.join} and {@code node.id}. */
        FIXED_ID,
        /** With neither, so the node can only be a first member. */
        LISTED,
        /** Like {@link #FIXED_ID}, but the node lists only itself, and waits until the operator adds it. */
        OUTSIDE
    }

    /** The operator's intention for a machine, which the group must follow. */
    enum Duty {
        /** It should be a member, but the group may not have added it yet. */
        NEW,
        /** It was a member when the round began, and nobody has removed it. */
        MEMBER,
        /** The operator has tried to remove it. The repair takes it back if the group is too small. */
        DISMISSED,
        /** It must leave the group, and the list no longer has it. */
        RETIRED
    }

    Machine(int number, RaftPeer peer, Path disk, RaftProperties properties) {
        super(peer, disk, properties);
        this.number = number;
        this.disk = disk;
    }

    /** Gives the machine the settings of a new voter, with a new name. */
    void install(Entry way, boolean filtered) {
        generation++;
        entry = Optional.of(way);
        duty = Duty.NEW;
        isFiltered = filtered;
        isListener = false;
    }

    /** Makes the stopped machine a spare. */
    void uninstall(boolean keepsFiles) throws IOException {
        erase(keepsFiles ? Part.RAFT_DIRECTORY : Part.EVERYTHING);
        hasDamagedStorage &= keepsFiles;
        entry = Optional.empty();
        idAtStop = Optional.empty();
    }

    /** Follows the advice to move the Raft directory of the stopped node away, and to let the node join. */
    void discardLog() throws IOException {
        erase(Part.RAFT_DIRECTORY);
        letJoin();
    }

    private void erase(Part part) throws IOException {
        DiskImage.EMPTY.restore(disk, part.in(DiskImage.EMPTY));
        images.clear();
        sampleAtStop = Optional.empty();
        startFailure = Optional.empty();
    }

    /** The machine's entry in the list, such as {@code n3b} for the second installation on machine 3. */
    String name() {
        return "n" + number + (char) ('a' + Math.floorMod(generation - 1, 26));
    }

    /** The id of the running node, or else of the last one. */
    @Override
    public String id() {
        return process.map(InProcessNode::id).or(() -> idAtStop).orElseGet(this::name);
    }

    /** Returns true if this is the present id of the machine, or may be an earlier one. */
    boolean hasHad(String id) {
        return new MemberName(name()).fits(id);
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

    /** Gives the node {@code node.join} and the common list. Takes effect at the next start. */
    void letJoin() {
        enterBy(
                switch (entry()) {
                    case JOINING, LISTED -> Entry.JOINING;
                    case FIXED_ID, OUTSIDE -> Entry.FIXED_ID;
                });
    }

    Duty duty() {
        return duty;
    }

    void assign(Duty next) {
        duty = next;
    }

    boolean isListener() {
        return isListener;
    }

    /** Takes effect at the next start. A listener has no filter. */
    void setListener(boolean listens) {
        isListener = listens;
        isFiltered &= !listens;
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

    /** A node keeps the files that it has put under its {@code id}, whatever its filter says. */
    Predicate<FileEntry> wanted(Supplier<String> id) {
        ReplicationFilter filter = filter();
        return file -> filter.wants(file.path(), file.attributes())
                || file.originNodeId().value().equals(id.get());
    }

    /** The control socket. It is not on the disk, because an image cannot have it. */
    Path socket() {
        return disk.resolveSibling("control-" + number).resolve("socket").toAbsolutePath();
    }

    /** Runs a command of {@code fr} on the running node. */
    Fr.Said fr(String... command) {
        List<String> arguments = new ArrayList<>(List.of(command));
        arguments.addAll(List.of("--socket", socket().toString()));
        try {
            return Fr.run(arguments);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("fr " + arguments + " has failed", e);
        }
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

    /** The problems of the running node that have one of these codes. */
    List<Problem> problems(Problem.Code... codes) {
        return status().problemDetails().stream()
                .filter(problem -> List.of(codes).contains(problem.code()))
                .toList();
    }

    boolean reports(Problem.Code... codes) {
        return !problems(codes).isEmpty();
    }

    /** Returns true if a problem of the running node has these words. */
    boolean says(String words) {
        return status().problems().stream().anyMatch(problem -> problem.contains(words));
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
            stopped();
            addImage(DiskImage.read(disk));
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
        stopped();
        if (image.isPresent()) {
            DiskImage.delete(disk);
            Files.move(links(), disk);
            image.get().restore(disk, name -> true);
            addImage(image.get());
        }
    }

    private void stopped() {
        idAtStop = Optional.of(id());
        process = Optional.empty();
    }

    private void addImage(DiskImage image) {
        if (!id().equals(idOfImages)) {
            idOfImages = id();
            images.clear();
        }
        images.add(image);
    }

    void takeImage() throws IOException {
        DiskImage.readStable(disk, links()).ifPresent(this::addImage);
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

    /** Overwrites a part of the disk with that of another machine. Both are stopped. */
    void copy(Part part, Machine source) throws IOException {
        hasDamagedStorage |= part.touchesStorageRoot();
        DiskImage.read(source.disk).restore(disk, part.in(DiskImage.EMPTY));
    }

    /** Exchanges the disk of the stopped machine with its second one, which is empty at first. */
    void swapDisks() throws IOException {
        Path swapped = Files.move(disk, disk.resolveSibling("swapped-" + number));
        Files.move(Files.createDirectories(secondDisk()), disk);
        Files.move(swapped, secondDisk());
        images.clear();
    }

    void eraseSecondDisk() throws IOException {
        DiskImage.delete(secondDisk());
    }

    private Path secondDisk() {
        return disk.resolveSibling("second-" + number);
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
        String name = id() + " (" + entry() + ", " + duty + (isFiltered ? ", filtered" : "")
                + (isListener ? ", listener" : "") + ") ";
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
