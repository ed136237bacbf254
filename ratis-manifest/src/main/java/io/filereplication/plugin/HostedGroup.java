package io.filereplication.plugin;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.StorageException;
import io.filereplication.beside.ApplicationLog;
import io.filereplication.beside.GroupOwner;
import io.filereplication.beside.GroupRecord;
import io.filereplication.beside.LocalGroup;
import io.filereplication.beside.RecordFormat;
import io.filereplication.beside.Referral;
import io.filereplication.beside.Referrals;
import io.filereplication.beside.Replica;
import io.filereplication.beside.Step;
import io.filereplication.disk.RootDeletion;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.membership.ListedMembers;
import io.filereplication.membership.LogWitness;
import io.filereplication.membership.RaftMembership;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.setup.RaftDirectories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.StreamSupport;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@link LocalGroup} with the real server, disk and network. Each addition of an application's group gets a
 * new object, because it has new settings. Makes no decision. Thread-safe.
 */
final class HostedGroup implements LocalGroup {
    private static final Logger LOG = LoggerFactory.getLogger(HostedGroup.class);

    private final GroupTable table;
    private final SharedParts node;
    private final RaftGroupId id;
    private final Kind kind;
    private final boolean isNew;
    private final boolean hadMembers;
    /** Ratis adds and starts all groups of a running server on one thread. */
    private final Thread addingThread = Thread.currentThread();

    private final FileGroupDirectories directories;
    /** Null for {@link Kind#FIXED}. */
    private final @Nullable GroupHomes homes;

    private final NodeLog log;
    /** Null until a worker needs the settings of a removed group, which come from the application's function. */
    private volatile @Nullable GroupSettings settings;

    private volatile UnaryOperator<RaftPeer> where = UnaryOperator.identity();
    /** The application's group at the last lookup. It still has its last members after the server has removed it. */
    private volatile RaftServer.@Nullable Division application;

    private volatile List<Path> earlierRoots = List.of();
    /** Each further attempt would close the parts again. */
    private volatile @Nullable IOException failedMove;

    private HostedGroup(GroupTable table, @Nullable GroupHomes homes, RaftGroupId id, Kind kind, boolean isAdded) {
        this.table = table;
        this.node = table.shared;
        this.homes = homes;
        this.id = id;
        this.kind = kind;
        this.isNew = isAdded && !FileGroupDirectories.hasRun(id, node.properties);
        this.hadMembers = FileGroupDirectories.hasMembers(id, node.properties);
        this.directories = new FileGroupDirectories(GroupBeside.idOf(id), node.properties);
        this.log = NodeLog.of(node.self, RaftIds.groupId(directories.id()), table.scheduler);
    }

    /** A group that a {@link FileReplicationServer} is adding. */
    static HostedGroup added(GroupTable table, GroupHomes homes, GroupSettings settings) {
        Kind kind = settings.manifest() == null ? Kind.MANAGED : Kind.INSIDE;
        return new HostedGroup(table, homes, settings.group(), kind, true).with(settings);
    }

    /** A group that has left a {@link FileReplicationServer}. */
    static HostedGroup removed(GroupTable table, GroupHomes homes, RaftGroupId id) {
        return new HostedGroup(table, homes, id, Kind.MANAGED, false);
    }

    /** A group of {@link FileReplicationPlugin.Builder#addGroupBeside}. */
    static HostedGroup fixed(GroupTable table, GroupSettings settings) {
        return new HostedGroup(table, null, settings.group(), Kind.FIXED, true).with(settings);
    }

    private HostedGroup with(GroupSettings given) {
        where = new RaftMembership(() -> null, new ListedMembers(given.addresses(), null))::where;
        settings = given;
        return this;
    }

    private GroupSettings settings() throws IOException {
        if (settings == null) {
            with(homes().settingsOfRemoved(id));
        }
        return Objects.requireNonNull(settings);
    }

    private GroupHomes homes() {
        return Objects.requireNonNull(homes);
    }

    /** Gives this group to the owner, and waits until its storage is open. */
    void arrive() throws IOException {
        join(table.owner.arrive(this));
    }

    /** Waits for a result of the owner, and throws its failure as it is. */
    static <T> T join(CompletableFuture<T> result) throws IOException {
        try {
            return result.join();
        } catch (CompletionException e) {
            Throwable failure = Reasons.unwrap(e);
            if (failure instanceof Error error) {
                throw error;
            } else if (failure instanceof RuntimeException unchecked) {
                throw unchecked;
            }
            throw Reasons.asIoException(failure);
        }
    }

    GroupOwner owner() {
        return table.owner;
    }

    /** Returns a peer with the addresses that this node uses for it. */
    RaftPeer where(RaftPeer peer) {
        return where.apply(peer);
    }

    /** This server's configuration of the application's group. Never blocks. */
    @Nullable
    RaftConfiguration newestConfiguration() {
        RaftServer.Division own = application;
        return own == null ? null : own.getRaftConf();
    }

    /** Reads only memory. */
    Optional<Problem> earlierFilesProblem() {
        List<Path> roots = earlierRoots;
        return roots.isEmpty()
                ? Optional.empty()
                : Optional.of(Code.EARLIER_FILES
                        .problem("This server had files of an earlier group with the id of " + id
                                + ", and has moved them" + " to " + roots
                                + ". Save what you need, and delete those directories")
                        .with("directories", roots));
    }

    @Override
    public RaftGroupId id() {
        return id;
    }

    @Override
    public Kind kind() {
        return kind;
    }

    @Override
    public boolean followsMembers() {
        return table.followsMembers();
    }

    @Override
    public boolean isNew() {
        return isNew;
    }

    // Reading.

    @Override
    public @Nullable Inspection inspect() {
        RaftServer server = table.server.started();
        if (server == null || server.getLifeCycleState() != LifeCycle.State.RUNNING) {
            return null;
        }
        RaftServer.Division own = lookUp();
        Replica ofApplication = own != null ? Replica.of(own) : null;
        if (ofApplication == null
                && StreamSupport.stream(server.getGroupIds().spliterator(), false)
                        .anyMatch(id::equals)) {
            ofApplication = Replica.STARTING;
        }
        if (kind == Kind.INSIDE) {
            Parts state = table.find(id) == null ? Parts.CLOSED : Parts.OPEN;
            return new Inspection(ofApplication, ofApplication != null, null, state, Stored.NOTHING, null, null, false);
        }
        earlierRoots = earlierRoots.stream().filter(Files::exists).toList();
        GroupParts parts = table.find(directories.id());
        GroupBeside beside = parts == null ? null : parts.beside().orElse(null);
        RaftServer.Division files = parts == null ? null : parts.context.division();
        Parts state = beside == null ? Parts.CLOSED : equals(beside.hosted) ? beside.state(files) : Parts.OUTDATED;
        Inspection found = new Inspection(
                ofApplication,
                ofApplication != null || FileGroupDirectories.hasRun(id, node.properties),
                own != null || ofApplication == null ? lastLog() : null,
                state,
                files == null ? stored() : Stored.LOG,
                files == null ? null : Replica.of(files),
                parts == null || files == null ? null : parts.manifest.history(),
                beside != null && files != null && beside.isPaused(files));
        // Ratis closes all groups when the server is closed, and one group when it is removed.
        boolean isUnchanged =
                server.getLifeCycleState() == LifeCycle.State.RUNNING && Objects.equals(own, table.server.division(id));
        return isUnchanged ? found : null;
    }

    private Stored stored() {
        if (directories.hasLogDirectory()) {
            return Stored.LOG;
        }
        return directories.hasSeenEstablished() ? Stored.MARKER : Stored.NOTHING;
    }

    private RaftServer.@Nullable Division lookUp() {
        RaftServer.Division own = table.server.division(id);
        if (own != null) {
            application = own;
        }
        return own;
    }

    @Override
    public @Nullable ApplicationLog readLog() {
        var _ = lookUp();
        return lastLog();
    }

    @Override
    public @Nullable ApplicationLog lastLog() {
        RaftServer.Division own = application;
        // Ratis chooses the group's disk before it sets the first role.
        return kind == Kind.INSIDE || own == null || own.getInfo().getCurrentRole() == null
                ? null
                : ApplicationLog.of(own, isNew, hadMembers, where);
    }

    @Override
    public void forgetLastLog() {
        application = null;
    }

    @Override
    public boolean hasRoot() throws IOException {
        return Files.isDirectory(settings().storageRoot().resolve(FilePath.RESERVED_SEGMENT));
    }

    @Override
    public GroupRecord load() throws IOException {
        if (kind == Kind.INSIDE) {
            return GroupRecord.NONE;
        }
        if (kind == Kind.MANAGED && isNew && table.find(directories.id()) == null && !directories.isSetAside()) {
            directories.hideIfEmpty();
            directories.setAside(); // so that its history can be read
        }
        GroupRecord record = RecordFormat.read(directories);
        if (record.history() != null && directories.isSetAside()) {
            store(record); // The history may come from the log, which nobody reads while it is open.
        }
        return record;
    }

    // Changes.

    @Override
    public void store(GroupRecord record) throws IOException {
        RecordFormat.write(record, directories, application == null ? directories.id() : id);
    }

    @Override
    public void open(boolean usesLog) throws IOException {
        table.reopen(id, () -> {
            table.closeHosted(id);
            openParts(usesLog);
        });
    }

    @SuppressWarnings("ReferenceEquality") // The puller collects no events for this constant.
    private void openParts(boolean usesLog) throws IOException {
        GroupSettings given = settings();
        try {
            if (kind == Kind.INSIDE) {
                table.openInside(given);
            } else if (kind == Kind.FIXED || given.events() == FileEvents.NONE) {
                table.openBeside(this, given);
            } else {
                BooleanSupplier isWanted = () -> table.owner.hasApplication(this);
                table.openBeside(this, given.withEvents(new EventsWhile(isWanted, given.events())));
            }
        } catch (StorageException e) {
            throw new IOException(e.getMessage(), e);
        }
        if (kind != Kind.INSIDE) {
            log.info(LOG, "has the files beside {}", id);
            directories.hideIfEmpty();
        }
        if (kind == Kind.MANAGED) {
            beside().removal().keepLogAlways();
            earlierRoots = GroupHomes.earlierRoots(given.storageRoot());
            if (!usesLog) {
                directories.setAside();
            }
        }
        if (homes != null) {
            table.require(id).openControlSocket(homes.register(id));
        }
    }

    @Override
    public void abandonParts() {
        table.abandon(id, addingThread);
    }

    private GroupBeside beside() throws IOException {
        return table.beside(directories.id()).orElseThrow(() -> new IOException("The files are closed"));
    }

    @Override
    public void start(Step.Start start) throws IOException {
        beside().start(start);
    }

    @Override
    public void close() throws IOException {
        boolean wasOpen = table.find(kind == Kind.INSIDE ? id : directories.id()) != null;
        table.closeHosted(id);
        directories.setAside();
        application = null;
        if (wasOpen) {
            log.info(LOG, "no longer serves the files of {}, which stay on the disk until deleteFiles is called", id);
        }
    }

    @Override
    public void retireRoot(@Nullable UUID history) throws IOException {
        IOException failed = failedMove;
        if (failed != null) {
            throw failed;
        }
        Path root = settings().storageRoot();
        if (kind == Kind.MANAGED && LogWitness.hasPosition(root)) {
            homes().requireOnlyOwn(root, id, inUse());
            table.reopen(id, () -> {
                table.closeHosted(id);
                try {
                    GroupHomes.keepAsEarlier(root, history);
                } catch (IOException e) {
                    failedMove = e;
                    throw e;
                } finally {
                    openParts(false); // also after a failure, so that the status can say why
                }
            });
        }
    }

    @Override
    public void retireLog(@Nullable UUID history) throws IOException {
        for (Path earlier : directories.keepAsEarlier(history)) {
            log.warn(LOG, "has moved the log of an earlier group with the id of {} to {}", id, earlier);
        }
    }

    @Override
    public void requireDeletable() throws IOException {
        Optional<Path> root = deletableRoot();
        if (root.isPresent()) {
            RootDeletion.begin(root.get()).close();
        }
    }

    private Optional<Path> deletableRoot() throws IOException {
        return homes().deletableRootOf(settings(), inUse());
    }

    /** The paths that must stay, apart from those in the directory of {@code setFiles}. */
    private List<Path> inUse() {
        List<Path> inUse = new ArrayList<>(table.storageRootsExcept(directories.id()));
        inUse.addAll(RaftDirectories.of(node.properties));
        node.secrets.file().ifPresent(inUse::add);
        return inUse;
    }

    @Override
    public void deleteLog() throws IOException {
        directories.deleteLog();
    }

    @Override
    public void deleteRoot() throws IOException {
        Optional<Path> root = deletableRoot();
        if (root.isPresent()) {
            GroupHomes.deleteRoot(root.get());
        }
    }

    @Override
    public void deleteRecord() throws IOException {
        directories.deleteMarkers();
        homes().unregister(id);
    }

    // Other servers.

    @Override
    public Referral request(RaftPeer server) throws IOException, InterruptedException {
        var _ = settings(); // They may have another address.
        RaftPeer peer = where(server);
        Referral reply = Referrals.request(node.admin, table.scheduler, id, peer);
        return reply.mayLackPlugin() && isAboutToStart() && !hasDataStream(peer) ? reply.withoutPlugin() : reply;
    }

    private boolean isAboutToStart() {
        return application != null && !directories.hasLogDirectory();
    }

    private boolean hasDataStream(RaftPeer server) {
        try {
            node.admin.probe(node.dataStreamAddress(server));
            return true;
        } catch (IOException | IllegalArgumentException e) {
            LOG.debug("{} has no data stream", server, e);
            return false;
        }
    }

    @Override
    public void recall(RaftPeer server, List<RaftPeer> voters) throws IOException {
        Referrals.recall(
                node.admin,
                directories.id(),
                where(server),
                voters.stream().map(where).toList());
    }

    @Override
    public String follow(Step.Change change, Consumer<String> onWaiting) throws InterruptedException {
        GroupParts parts = table.find(directories.id());
        return parts == null ? "" : new MemberReconciler(parts, change, onWaiting).run();
    }

    /** The application expects no events of a group that it has removed, although its files may still change. */
    private record EventsWhile(BooleanSupplier isWanted, FileEvents listener) implements FileEvents {
        private FileEvents target() {
            return isWanted.getAsBoolean() ? listener : NONE;
        }

        @Override
        public void onSwitched(List<FileEntry> published, List<FileEntry> removed) {
            target().onSwitched(published, removed);
        }

        @Override
        public void onPublished(FileEntry entry) {
            target().onPublished(entry);
        }

        @Override
        public void onReplaced(FileEntry before, FileEntry entry) {
            target().onReplaced(before, entry);
        }

        @Override
        public void onRemoved(FileEntry entry) {
            target().onRemoved(entry);
        }

        @Override
        public void onReadinessChanged(boolean ready) {
            target().onReadinessChanged(ready);
        }

        @Override
        public void onMissed(long count) {
            target().onMissed(count);
        }
    }
}
