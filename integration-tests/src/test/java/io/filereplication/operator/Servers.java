package io.filereplication.operator;

import io.filereplication.cluster.Member;
import io.filereplication.cluster.S3Connection;
import io.filereplication.cluster.TestCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * The embedded shape: processes of the {@link Application}, whose files follow its members. The operator has only
 * Ratis's shell, {@code fr}, and the disks. The servers connect to each other directly, so this shape has no
 * partitions.
 */
final class Servers implements Cluster {
    /** The number of members that each repair restores. */
    static final int SIZE = 3;

    final Path directory;
    final Campaign.Settings settings;
    final Workload.Shared clients;
    final Consumer<String> diary;
    final ApplicationGroup application = new ApplicationGroup(this);

    private final Random seeds;
    private final Path s3Keys;
    /** The servers that have a disk, oldest first. */
    private final List<Server> installed = new ArrayList<>();

    private String secrets = "first:" + "5a".repeat(32) + "\n";
    private int created;

    Servers(Path directory, Campaign.Settings settings, long seed, Workload.Shared clients, Consumer<String> diary)
            throws IOException {
        this.directory = directory.toAbsolutePath();
        this.settings = settings;
        this.clients = clients;
        this.diary = diary;
        this.seeds = new Random(seed);
        this.s3Keys = S3Connection.writeKeys(this.directory.resolve("s3-keys"));
    }

    @Override
    public void bootstrap(Random random, Duration bound) throws IOException, InterruptedException {
        while (installed.size() < SIZE) {
            install();
        }
        installed.forEach(server -> server.found(installed));
        application.assume(installed);
        diary.accept("bootstrap of " + installed);
        new RunbookProcedures(this, new Promise(SIZE), random).repair(bound);
    }

    @Override
    public List<NodeProcess> processes() {
        return running().stream().<NodeProcess>map(Server::process).toList();
    }

    @Override
    public Member machineOf(NodeProcess node) {
        return running().stream()
                .filter(server -> server.process().equals(node))
                .findAny()
                .orElseThrow();
    }

    @Override
    public List<Step> plan(int round, Random random) {
        return Plan.ofApplication(round, random);
    }

    @Override
    public Round begin(Promise promise, UUID history) {
        return new EmbeddedOperator(this, promise, history);
    }

    /** A damaged server gets a new id. */
    @Override
    public boolean hasItsDisk(String id, Promise promise) {
        return installed.stream().anyMatch(server -> server.id().equals(id));
    }

    @Override
    public List<String> describe() {
        return installed.stream().map(Server::describe).toList();
    }

    List<Server> installed() {
        return List.copyOf(installed);
    }

    List<Server> running() {
        return installed.stream().filter(Server::isRunning).toList();
    }

    /** The servers that still have a disk, although the application's group is not meant to have them. */
    List<Server> removed() {
        return installed.stream()
                .filter(server -> !application.members().contains(server))
                .toList();
    }

    /** Prepares a new server with a new id, which has only the secret. */
    Server install() throws IOException {
        String id = "s" + ++created;
        Server server = new Server(TestCluster.newPeer(id), directory.resolve(id), settings.electionTimeout());
        writeSecrets(server);
        installed.add(server);
        return server;
    }

    /** Kills the server, and erases its disk. */
    void erase(Server server) throws IOException {
        server.kill();
        DiskImage.delete(server.directory());
        installed.remove(server);
    }

    String secrets() {
        return secrets;
    }

    /** Replaces the file of secrets on all servers. */
    void distribute(String lines) throws IOException {
        secrets = lines;
        for (Server server : installed) {
            writeSecrets(server);
        }
    }

    private void writeSecrets(Server server) throws IOException {
        Path file = Files.createFile(
                Files.createDirectories(server.data()).resolve("secret.new"),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        Files.move(Files.writeString(file, secrets), file.resolveSibling("secret"), StandardCopyOption.ATOMIC_MOVE);
    }

    /**
     * Starts those of the servers that are stopped. The clients pause meanwhile, because they would leave a new JVM
     * little processor time.
     */
    void start(List<Server> servers) {
        Workload.Pace before = clients.pace;
        clients.pace = Workload.Pace.PAUSED;
        TestCluster.together(
                servers.stream().filter(server -> !server.isRunning()).toList(),
                server -> server.start(clients, s3Keys, seeds.nextLong()));
        clients.pace = before;
    }

    void restart(Server server) {
        server.stop();
        start(List.of(server));
    }

    @Override
    public void close() {
        TestCluster.together(installed, Server::kill);
    }
}
