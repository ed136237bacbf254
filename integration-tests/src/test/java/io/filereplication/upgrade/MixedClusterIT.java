package io.filereplication.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.Commands.Result;
import io.filereplication.cluster.Jvm;
import io.filereplication.cluster.S3Connection;
import io.filereplication.testing.FreePorts;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.TransferLeadershipException;
import org.apache.ratis.thirdparty.com.google.protobuf.Value;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/**
 * Nodes and commands of a release and of this build work together. The Maven profile {@code mixed} builds the released
 * jar.
 */
@EnabledIfSystemProperty(named = "released.jar", matches = ".+")
class MixedClusterIT {
    private static final List<String> NODES = List.of("n1", "n2", "n3");

    @TempDir
    Path home;

    private final Path released =
            Path.of(System.getProperty("released.jar", "")).toAbsolutePath();
    private Path present = released;

    /** Only these nodes serve S3. */
    private final Map<String, Integer> s3Ports = new HashMap<>();

    private Commands commands;
    private int entriesBehindSnapshot;
    private boolean hasTls;

    @BeforeEach
    void findJars() throws Exception {
        commands = new Commands(home);
        present = commands.use(released);
        assertThat(released).isRegularFile().isNotEqualTo(present);
    }

    @Test
    void oldAndNewNodesWorkInEachRole() throws Exception {
        try (Commands running = commands) {
            start("n1", released);
            start("n2", present);
            start("n3", released);
            running.awaitWell("n2");
            running.use(present);
            Result emptied = running.on("n2", "trash", "empty", "--json").succeeds();
            assertThat(emptied.json())
                    .extracting(member -> member.get("outcome").getStringValue())
                    .containsExactly("emptied", "emptied", "emptied");
            for (String leader : List.of("n1", "n2")) {
                lead(leader);
                for (String node : List.of("n1", "n2")) {
                    for (Path jar : List.of(released, present)) {
                        running.use(jar);
                        everyCommandWorks(node, leader + "/" + node + "/" + (jar.equals(released) ? "old" : "new"));
                    }
                }
                putUntilPurged(leader);
                String joins = "n4-" + leader;
                running.use(leader.equals("n1") ? present : released); // the snapshot comes from the other build
                running.start(joins, arguments("--join", "--peer", running.peer(joins)));
                running.await(
                        joins + " takes commands",
                        () -> running.on(joins, "status", "--local").code() == 0);
                running.on(leader, "member", "add", running.peer(joins)).succeeds();
                running.awaitWell(joins);
                assertThat(running.inRaftStorage(joins, "sm")).anyMatch(name -> name.startsWith("snapshot."));
                assertThat(listing(joins)).isEqualTo(listing(leader)).isNotEmpty();
                running.on(joins, "verify").succeeds();
                running.expectDeath(joins); // A removed node may end by itself.
                running.on(joins, "member", "remove", joins).succeeds();
                running.stop(joins);
            }
        }
    }

    @Test
    void aMemberThatNeedsASnapshotCatchesUpDuringTheUpgrade() throws Exception {
        try (Commands running = commands) {
            for (String node : NODES) {
                start(node, released);
            }
            running.awaitWell("n1");
            running.stop("n1");
            String source = running.file("one", "one").toString();
            for (int i = 0; i < 40; i++) {
                running.on("n2", "put", source, "away/" + i).succeeds();
            }
            start("n1", present);
            for (String node : List.of("n2", "n3")) {
                running.stop(node);
                start(node, present);
            }

            running.awaitWell("n1");

            assertThat(listing("n1")).isEqualTo(listing("n2")).contains("away/39");
            running.on("n1", "verify").succeeds();
        }
    }

    /**
     * One node after the other gets the new build, and then the old one again. Files are put and deleted all the time,
     * and the members change while both builds run. The nodes use TLS, as they do by default.
     */
    @Test
    void aGroupIsUpgradedAndGoesBackUnderLoad() throws Exception {
        // As with the default settings, nobody is away for long enough to need a snapshot.
        entriesBehindSnapshot = 200_000;
        hasTls = true;
        try (Commands running = commands) {
            for (String node : NODES) {
                start(node, released);
            }
            running.awaitWell("n1");
            Load load = new Load();
            try (load) {
                for (Path next : List.of(present, released)) {
                    for (String node : NODES) {
                        running.stop(node);
                        load.awaitWritesOn(
                                NODES.stream().filter(id -> !id.equals(node)).toList());
                        start(node, next);
                        running.awaitWell(node);
                        load.awaitWritesOn(NODES);
                        if (node.equals("n2")) {
                            addAndRemoveAVoter(next.equals(present) ? "n4-new" : "n4-old", next, load);
                        }
                        if (node.equals("n3") && next.equals(present)) {
                            // The other voters all understand this build's messages, and must notice that one does not.
                            addAndRemoveAVoter("n4-late", released, load);
                        }
                    }
                }
            }

            assertEachNodeHasTheWritesOf(load);
        }
    }

    /** The voter is added by n3, and removed by n1. */
    private void addAndRemoveAVoter(String id, Path jar, Load load) throws Exception {
        commands.use(jar);
        commands.start(id, arguments("--join", "--peer", commands.peer(id)));
        commands.await(
                id + " takes commands",
                () -> commands.on(id, "status", "--local").code() == 0);
        commands.on("n3", "member", "add", commands.peer(id), "--wait", "2m").succeeds();
        load.awaitWritesOn(List.of("n1", "n3"));
        commands.expectDeath(id); // A removed node may end by itself.
        commands.on("n1", "member", "remove", id, "--wait", "2m").succeeds();
        commands.stop(id);
    }

    /**
     * One upload lasts from the first upgrade until the last node is back. Each restart also interrupts an upload of
     * its own, whose parts the node has begun to concatenate, and the restarted node completes it.
     */
    @Test
    void multipartUploadsContinueWhileAGroupIsUpgradedAndGoesBack() throws Exception {
        entriesBehindSnapshot = 200_000;
        try (Commands running = commands) {
            for (String node : NODES) {
                s3Ports.put(node, FreePorts.next());
                S3Connection.writeKeys(
                        Files.createDirectories(running.directory(node)).resolve("s3-keys"));
                start(node, released);
            }
            NODES.forEach(running::awaitWell);
            MultipartUpload.createBucket(s3Ports.get("n1"));
            MultipartUpload lasting = new MultipartUpload(s3Ports.get("n1"), home.resolve("lasting"));
            List<MultipartUpload> uploads = new ArrayList<>(List.of(lasting));
            Load load = new Load();
            try (load) {
                for (Path next : List.of(present, released)) {
                    for (String node : NODES) {
                        uploads.add(uploadAcrossARestart(node, next));
                        lasting.addPart(s3Ports.get(node));
                        load.awaitWritesOn(List.of(node));
                    }
                }
                lasting.complete(s3Ports.get("n2"));
            }

            uploads.forEach(upload -> load.sources.put(upload.path(), upload.source()));
            assertEachNodeHasTheWritesOf(load);
        }
    }

    /** Kills n2, so that the next build also finds an unfinished join on the disk. */
    private MultipartUpload uploadAcrossARestart(String node, Path next) throws Exception {
        int port = s3Ports.get(node);
        int otherPort = s3Ports.get(node.equals("n1") ? "n3" : "n1");
        MultipartUpload upload =
                new MultipartUpload(port, home.resolve(node + (next.equals(released) ? "-down" : "-up")));
        upload.addPart(port);
        upload.addPart(otherPort);
        commands.on(node, "catch-up").succeeds();
        if (node.equals("n2")) {
            commands.kill(node);
        } else {
            commands.stop(node);
        }
        upload.addPart(otherPort);
        start(node, next);
        commands.awaitWell(node);
        upload.addPart(port);
        upload.complete(port);
        return upload;
    }

    /** Both builds leave second names of published files in {@code kept/}, and moved and deleted files. */
    @Test
    void eachBuildStartsOnTheFilesOfAKilledNodeOfTheOther() throws Exception {
        entriesBehindSnapshot = 200_000;
        try (Commands running = commands) {
            start("n1", present);
            start("n2", present);
            start("n3", released);
            running.awaitWell("n1");
            String large = "large".repeat(300_000);
            for (Path next : List.of(released, present)) {
                running.use(present);
                String in = next.equals(released) ? "down/" : "up/";
                for (String name : List.of("stays", "deleted", "replaced", "moves")) {
                    String source = running.file(name, name + large).toString();
                    running.on("n1", "put", source, in + name, "--copies", "3").succeeds();
                }
                running.on("n1", "mv", in + "moves", in + "moved").succeeds();
                running.awaitText("n2", in + "moved", "moves" + large);
                running.kill("n2");
                if (next.equals(released)) {
                    assumeThat(Files.getAttribute(running.published("n2", in + "moved"), "unix:nlink"))
                            .as("the names of the file, unless a round has just ended")
                            .isNotEqualTo(1);
                }
                start("n2", next);
                running.awaitWell("n2");

                running.on("n2", "rm", in + "deleted").succeeds();
                running.on("n2", "put", running.file("new", "new").toString(), in + "replaced")
                        .succeeds();
                running.on("n2", "catch-up").succeeds();
                running.on("n2", "restore", in + "deleted").succeeds();
                for (String name : List.of("stays", "deleted")) {
                    running.awaitText("n2", in + name, name + large);
                }
                running.awaitText("n2", in + "replaced", "new");
                assertThat(running.published("n2", in + "moves")).doesNotExist();
                assertThat(running.on("n2", "restore", "--list", in).succeeds().out())
                        .contains(in + "replaced")
                        .doesNotContain(in + "moves", in + "moved", in + "stays");
                running.on("n2", "verify").succeeds();
            }
        }
    }

    private void assertEachNodeHasTheWritesOf(Load load) throws Exception {
        assertThat(load.deleted).isNotEmpty();
        for (String node : NODES) {
            commands.awaitWell(node);
            commands.on(node, "catch-up").succeeds();
            Set<String> listed = commands.on(node, "ls", "--json").succeeds().json().stream()
                    .map(file -> file.get("path").getStringValue())
                    .collect(Collectors.toSet());
            assertThat(listed).as(node).containsAll(load.sources.keySet()).doesNotContainAnyElementsOf(load.deleted);
            for (Map.Entry<String, Path> file : load.sources.entrySet()) {
                assertThat(Files.mismatch(commands.published(node, file.getKey()), file.getValue()))
                        .as("the first wrong byte of %s on %s", file.getKey(), node)
                        .isEqualTo(-1);
            }
            load.deleted.forEach(
                    path -> assertThat(commands.published(node, path)).doesNotExist());
            commands.on(node, "verify").succeeds();
        }
    }

    private void start(String id, Path jar) throws Exception {
        commands.use(jar);
        List<String> options = new ArrayList<>();
        NODES.forEach(node -> options.addAll(List.of("--peer", commands.peer(node))));
        if (s3Ports.containsKey(id)) {
            options.addAll(List.of("--s3", "127.0.0.1:" + s3Ports.get(id)));
        }
        commands.start(id, arguments(options.toArray(String[]::new)));
    }

    /** Takes snapshots often, and usually keeps no log entry before them. */
    private String[] arguments(String... options) {
        List<String> all = new ArrayList<>(List.of(options));
        for (String setting : List.of(
                "snapshot.auto.trigger.threshold=10",
                "log.purge.preservation.log.num=" + entriesBehindSnapshot,
                "log.purge.gap=1",
                "log.segment.size.max=4KB",
                "log.preallocated.size=4KB")) {
            all.addAll(List.of("-D", "raft.server." + setting));
        }
        if (hasTls) {
            all.add("-Dnode.tls=secret");
        }
        return all.toArray(String[]::new);
    }

    /** Makes {@code id} the leader. */
    private void lead(String id) throws Exception {
        List<RaftPeer> peers = NODES.stream()
                .map(node -> RaftPeer.newBuilder()
                        .setId(node)
                        .setAddress(commands.peer(node).replaceFirst("^.*=", "").replaceFirst(":\\d+$", ""))
                        .build())
                .toList();
        try (RaftClient raft = RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(RaftGroupId.valueOf(Commands.GROUP), peers))
                .setProperties(new RaftProperties())
                .build()) {
            commands.await(id + " leads", () -> {
                try {
                    raft.admin().transferLeadership(RaftPeerId.valueOf(id), 10_000);
                } catch (TransferLeadershipException anotherWasElected) {
                    return false;
                }
                return commands.on(id, "status", "--local", "--json")
                        .succeeds()
                        .out()
                        .contains("\"role\":\"leader\"");
            });
        }
    }

    /** {@code directory} is new for each call. */
    private void everyCommandWorks(String node, String directory) throws Exception {
        String one = commands.file("one", "one of " + directory).toString();
        commands.on(node, "put", one, directory + "/one", "--copies", "3", "-a", "tier=hot")
                .succeeds();
        commands.on(node, "change", "--put", one + "=" + directory + "/two", "--rm", directory + "/one")
                .succeeds();
        commands.on(node, "restore", directory + "/one").succeeds();
        commands.awaitWell(node);
        for (String member : NODES) {
            commands.on(member, "catch-up").succeeds();
        }
        for (String path : List.of("/one", "/two")) {
            Result shown = commands.on(node, "stat", directory + path, "--json", "--timeout", "60s")
                    .succeeds();
            List<Value> members =
                    shown.json().get(0).get("members").getListValue().getValuesList();
            assertThat(members)
                    .hasSize(NODES.size())
                    .allSatisfy(member -> assertThat(member.getStructValue()
                                    .getFieldsOrThrow("holds")
                                    .getBoolValue())
                            .as(shown.out())
                            .isTrue());
        }
        assertThat(commands.on(node, "get", directory + "/two", "-").succeeds().out())
                .isEqualTo("one of " + directory);
        commands.on(node, "verify", directory + "/").succeeds();
    }

    /**
     * Afterwards a new member needs a snapshot, because the log of {@code node} no longer begins at its first entry.
     */
    private void putUntilPurged(String node) throws Exception {
        String source = commands.file("filler", "filler").toString();
        commands.await(node + " has purged its log", () -> {
            commands.on(node, "put", source, "filler").succeeds();
            return commands.inRaftStorage(node, "current").stream()
                    .noneMatch(name -> name.matches("log_(0-.*|inprogress_0)"));
        });
    }

    private String listing(String node) throws Exception {
        return commands.on(node, "ls", "--json").succeeds().out();
    }

    /**
     * Writes through all nodes until it is closed, and records the acknowledged writes. Each node has several writers
     * of small files, so that it combines their puts and deletes. Two more writers send large files to one node after
     * another, which forwards them while they arrive. One names a file, so that the size is known, and the other uses a
     * pipe.
     */
    private final class Load implements AutoCloseable {
        private static final int WRITERS_PER_NODE = 4;
        /** More than a member requests ahead at once. */
        private static final int LARGE_BYTES = 11_000_000;

        /** Pipes a file to a command, with a pause that ends the requests which wait for the next chunk. */
        private static final String PAUSING_PIPE =
                "{ head -c 9500000 \"$0\"; sleep 2; tail -c +9500001 \"$0\"; } | \"$@\"";

        /** The source of each path that must exist. */
        final Map<String, Path> sources = new ConcurrentHashMap<>();

        final Set<String> deleted = ConcurrentHashMap.newKeySet();

        /** The kinds of writes that have succeeded since the last wait began, such as {@code rm n1}. */
        private final Set<String> succeeded = ConcurrentHashMap.newKeySet();

        private final AtomicInteger files = new AtomicInteger();
        private final ExecutorService threads = Executors.newCachedThreadPool();
        private volatile boolean isOver;
        private final Future<Void> rounds = threads.submit(this::writeRounds);

        /**
         * A round ends with its slowest write. Writers that never wait would leave a starting node no processor time.
         */
        private Void writeRounds() throws InterruptedException, ExecutionException {
            for (int round = 0; !isOver; round++) {
                String origin = NODES.get(round % NODES.size());
                List<Callable<Void>> writes = new ArrayList<>();
                writes.add(() -> {
                    putStream(origin);
                    return null;
                });
                writes.add(() -> {
                    putLargeFile(origin);
                    return null;
                });
                for (int i = 0; i < WRITERS_PER_NODE * NODES.size(); i++) {
                    String node = NODES.get(i % NODES.size());
                    writes.add(() -> {
                        putSmall(node, false);
                        putSmall(node, true);
                        return null;
                    });
                }
                for (Future<Void> write : threads.invokeAll(writes)) {
                    write.get();
                }
            }
            return null;
        }

        private void putSmall(String node, boolean stays) throws Exception {
            String path = "small-" + files.incrementAndGet();
            Path source = commands.file(path, path);
            if (commands.on(node, "put", source.toString(), path).code() != 0) {
                return;
            }
            if (stays) {
                sources.put(path, source);
                succeeded.add("put " + node);
            } else if (commands.on(node, "rm", path).code() == 0) {
                deleted.add(path);
                succeeded.add("rm " + node);
            }
        }

        private Path newLargeFile() throws Exception {
            int number = files.incrementAndGet();
            byte[] content = new byte[LARGE_BYTES];
            new SplittableRandom(number).nextBytes(content);
            return Files.write(home.resolve("large-" + number), content);
        }

        private void putLargeFile(String node) throws Exception {
            Path source = newLargeFile();
            String path = source.getFileName().toString();
            if (commands.on(node, "put", source.toString(), path).code() == 0) {
                sources.put(path, source);
                succeeded.add("large " + node);
            }
        }

        private void putStream(String node) throws Exception {
            Path source = newLargeFile();
            String path = source.getFileName().toString();
            List<String> pipe = new ArrayList<>(List.of("sh", "-c", PAUSING_PIPE, source.toString()));
            pipe.addAll(commands.command(
                    List.of("put", "-", path, "--dir", commands.directory(node).toString())));
            if (commands.run(Map.of("JDK_JAVA_OPTIONS", Jvm.OPTIONS, "LC_ALL", "C.UTF-8"), pipe)
                            .code()
                    == 0) {
                sources.put(path, source);
                succeeded.add("stream " + node);
            }
        }

        /** Waits until each of these nodes has acknowledged one more write of each kind. */
        void awaitWritesOn(List<String> nodes) {
            succeeded.clear();
            for (String node : nodes) {
                for (String kind : List.of("put ", "rm ", "large ", "stream ")) {
                    commands.await(kind + "succeeds on " + node, () -> succeeded.contains(kind + node));
                }
            }
        }

        @Override
        public void close() throws ExecutionException, InterruptedException, TimeoutException {
            isOver = true;
            try {
                rounds.get(3, TimeUnit.MINUTES);
            } finally {
                threads.shutdownNow();
            }
        }
    }
}
