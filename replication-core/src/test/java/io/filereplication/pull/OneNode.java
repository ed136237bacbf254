package io.filereplication.pull;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.store.StoreHost.Wanted;
import io.filereplication.testing.WatchedStore;
import io.filereplication.time.ManualScheduler;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** A puller whose peers, disk, manifest and clock are in memory and controlled by the test. */
final class OneNode implements AutoCloseable {
    static final NodeId SELF = NodeId.of("self");
    static final NodeId A = NodeId.of("a");
    static final NodeId B = NodeId.of("b");
    static final FilePath PATH = FilePath.of("db/t/file.parquet");

    final ManualScheduler scheduler = new ManualScheduler();
    final FakeManifest manifest = new FakeManifest();
    final WatchedStore files;
    final ScriptedFetcher fetcher = new ScriptedFetcher();
    final Set<NodeId> members = new LinkedHashSet<>(List.of(SELF, A, B));
    final List<NodeId> candidates = new ArrayList<>(List.of(A, B));
    /** Returns the peers to ask for a file, in this order. */
    Function<FilePath, List<NodeId>> resolver = path -> List.copyOf(candidates);

    private final CompletableFuture<Void> opened = new CompletableFuture<>();
    final List<String> events = new ArrayList<>();
    /** One line for each switch, such as {@code +[new] -[old]}. */
    final List<String> switches = new ArrayList<>();
    /** Removed paths that were reported to the application. */
    final List<FilePath> removed = new ArrayList<>();
    /** If set, each request for the members throws this exception. */
    @Nullable
    RuntimeException membersFailure;

    /** Wall clock at the start of this process. */
    long begunMillis = 1_700_000_000_000L;

    final Puller puller;
    private boolean isRestart;

    OneNode() {
        this(settings -> settings);
    }

    OneNode(UnaryOperator<PullerConfig.Builder> settings) {
        this(settings, new MemoryDisk());
    }

    OneNode(UnaryOperator<PullerConfig.Builder> settings, MemoryDisk disk) {
        files = new WatchedStore(disk, manifest, Wanted.by(this::puller), scheduler, this::wallClock);
        PullerConfig config =
                settings.apply(PullerConfig.defaults().selfNodeId(SELF)).build();
        puller = new Puller(
                config,
                manifest,
                files.files(),
                new PullerPeers(fetcher, (origin, path) -> resolver.apply(path), this::members),
                new PullerHost(
                        opened,
                        () -> isRestart,
                        new EventRecorder(),
                        Runnable::run,
                        scheduler,
                        this::wallClock,
                        new Random(7)));
        manifest.listener(puller);
    }

    /** The store needs the puller, which is created after the store. */
    private Puller puller() {
        return puller;
    }

    private Instant wallClock() {
        return Instant.ofEpochMilli(begunMillis + scheduler.nanoTime() / 1_000_000);
    }

    /** Simulates a restart. The returned node has the same disk and has applied the same log entries. */
    OneNode restarted(UnaryOperator<PullerConfig.Builder> settings) {
        OneNode next = beforeReplay(settings);
        next.manifest.install(manifest.appliedIndex(), manifest.all());
        return next;
    }

    /** Simulates a restart. The returned node has the same disk and has applied no log entry yet. */
    OneNode beforeReplay(UnaryOperator<PullerConfig.Builder> settings) {
        close();
        OneNode next = new OneNode(settings, files.disk.kill());
        next.isRestart = true;
        next.begunMillis = wallClock().toEpochMilli();
        next.manifest.history(manifest.history());
        next.manifest.round(manifest.round());
        next.files.verified.addAll(files.verified);
        return next;
    }

    private Set<NodeId> members() {
        if (membersFailure != null) {
            throw membersFailure;
        }
        return members;
    }

    /** Starts the puller, opens its writer session and finishes the first scan. */
    OneNode started() {
        puller.start();
        scheduler.runAll();
        openSession();
        return this;
    }

    /** Opens the writer session of this process. */
    void openSession() {
        opened.complete(null);
        scheduler.runAll();
    }

    void run() {
        scheduler.runAll();
    }

    void advance(Duration duration) {
        scheduler.advance(duration);
    }

    /** Runs {@code action} once, just before the first disk operation whose description starts with {@code step}. */
    void before(String step, Runnable action) {
        AtomicBoolean isDue = new AtomicBoolean(true);
        files.disk.failWhen(StorageException.Kind.FAILED, next -> {
            if (next.startsWith(step) && isDue.getAndSet(false)) {
                action.run();
            }
            return false;
        });
    }

    long count(String name) {
        Long value = puller.stats().toMap().get(name);
        assertThat(value).as(name).isNotNull();
        return value;
    }

    static byte[] content(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    void assertHere(FileEntry entry) {
        assertThat(files.files().isPublished(entry))
                .as("%s is published", entry)
                .isTrue();
        byte[] bytes = files.read(entry.path());
        assertThat(bytes).as("bytes of %s", entry).isNotNull();
        assertThat(FakeManifest.digest(bytes)).isEqualTo(entry.sha256());
    }

    void assertStillThere(FilePath path) {
        assertThat(files.read(path)).as("bytes at %s", path).isNotNull();
    }

    void assertNotHere(FilePath path) {
        assertThat(files.read(path)).as("bytes at %s", path).isNull();
    }

    @Override
    public void close() {
        puller.close();
        puller.close();
        files.close();
    }

    private final class EventRecorder implements FileEvents {
        @Override
        public void onSwitched(List<FileEntry> published, List<FileEntry> gone) {
            switches.add("+" + paths(published) + " -" + paths(gone));
        }

        private static List<FilePath> paths(List<FileEntry> entries) {
            return entries.stream().map(FileEntry::path).sorted().toList();
        }

        @Override
        public void onPublished(FileEntry entry) {
            events.add("published " + entry.version());
        }

        @Override
        public void onReplaced(FileEntry before, FileEntry entry) {
            events.add("replaced " + before.version() + " by " + entry.version());
        }

        @Override
        public void onRemoved(FileEntry entry) {
            events.add("removed " + entry.version());
            removed.add(entry.path());
        }

        @Override
        public void onReadinessChanged(boolean ready) {
            events.add("ready " + ready);
        }

        @Override
        public void onMissed(long count) {
            events.add("missed " + count);
        }
    }
}
