package io.filereplication.model;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Attributes;
import io.filereplication.CheckCounts;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.cluster.Fr;
import io.filereplication.cluster.S3Connection;
import io.filereplication.cluster.TestCluster;
import io.filereplication.node.command.ControlServer;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.s3.S3Endpoint;
import io.filereplication.testing.Modes;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.thirdparty.com.google.gson.JsonParser;
import org.apache.ratis.util.TimeDuration;

/** The doors to three nodes of a {@link TestCluster}: the API, the commands and S3. Used by one thread. */
final class Nodes {
    static final String OWN_DIRECTORY = ".filereplication/";

    private static final Duration S3_TIMEOUT = Duration.ofMinutes(2);
    private static final int PART_BYTES = 5 << 20;
    /** The exit codes of a command that has changed nothing for a reason. */
    private static final Set<Integer> REJECTIONS = Set.of(1, 2, 3, 4, 5);

    /** All backups that were ever written, the oldest first. */
    final List<Path> backups = new ArrayList<>();
    /** The time that the nodes get to reach the state of the model. */
    final Duration timeout;
    /** The checks that these nodes have passed. */
    final CheckCounts<ModelCheck, ModelExcuse> counts = ModelExcuse.newCounts();

    private final Path directory;
    private final TestCluster cluster;
    private final Map<Integer, Doors> running = new TreeMap<>();
    private final Path keys;

    private record Doors(AutoCloseable socket, S3Endpoint s3) {}

    /** A multipart upload that has its parts. */
    record Upload(String target, String parts) {}

    /** A command or S3 has reported that it changed nothing. */
    static final class Rejected extends Exception {
        Rejected(String message) {
            super(message);
        }
    }

    interface Edit {
        FileChange apply(FileChange change) throws Exception;
    }

    Nodes(Path directory, Duration timeout) throws IOException {
        this.directory = directory;
        this.timeout = timeout;
        keys = S3Connection.writeKeys(directory.resolve("s3-keys"));
        cluster = new TestCluster(directory, 3).holdingMajority();
    }

    void startAll() throws Exception {
        for (int number : List.of(1, 2, 3)) {
            if (!running.containsKey(number)) {
                start(number);
            }
        }
    }

    private void start(int number) throws Exception {
        RaftProperties properties = TestCluster.properties();
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(properties, TimeDuration.ONE_MILLISECOND.multiply(200));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(properties, TimeDuration.ONE_MILLISECOND.multiply(600));
        cluster.customize(
                number,
                builder -> builder.setProperties(properties)
                        .setFilter((path, attributes) -> Model.filter(
                                number, path.value(), attributes.asMap().getOrDefault("tier", ""))));
        FileReplicationNode node = cluster.start(number);
        InetSocketAddress anyPort = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        running.put(
                number,
                new Doors(
                        ControlServer.listen(
                                home(number).resolve("control.socket"), node.group(), "files", root(number)),
                        S3Endpoint.newBuilder(node.files(), anyPort, keys).start()));
    }

    void stop(int node) throws Exception {
        closeDoors(node);
        cluster.stop(node);
    }

    private void closeDoors(int node) throws Exception {
        Doors doors = Objects.requireNonNull(running.remove(node));
        doors.s3().close();
        doors.socket().close();
    }

    private Path home(int node) {
        return directory.resolve("n" + node);
    }

    Path root(int node) {
        return cluster.storageRoot(node);
    }

    Path backupsOf(int node) {
        return home(node).resolve("backups");
    }

    // The API.

    ReplicatedGroup group(int node) {
        return cluster.node(node).group();
    }

    FileReplication files(int node) {
        return group(node).files();
    }

    FileEntry entry(int node, String path) {
        return Objects.requireNonNull(files(node).get(FilePath.of(path)), path);
    }

    void change(int node, Edit edit) throws Exception {
        try (FileChange change = files(node).change()) {
            edit.apply(change).commit();
        }
    }

    static Attributes tier(String tier) {
        return tier.isEmpty() ? Attributes.NONE : Attributes.of(Map.of("tier", tier));
    }

    // Commands.

    /** Runs a command without its empty arguments, and returns its output. */
    String fr(int node, Object... arguments) throws Exception {
        Fr.Said said = Fr.run(Stream.concat(Stream.of(arguments), Stream.of("--dir", home(node)))
                .map(Object::toString)
                .filter(argument -> !argument.isEmpty())
                .toList());
        if (said.code() != 0) {
            throw REJECTIONS.contains(said.code()) ? new Rejected(said.toString()) : new IOException(said.toString());
        }
        return said.out();
    }

    static String tierOption(String tier) {
        return tier.isEmpty() ? "" : "--attribute=tier=" + tier;
    }

    void backUp(int node, String prefix, String keep) throws Exception {
        String first = fr(node, "backup", backupsOf(node), "--json", prefix, keep)
                .lines()
                .findFirst()
                .orElseThrow();
        backups.add(Path.of(
                JsonParser.parseString(first).getAsJsonObject().get("directory").getAsString()));
    }

    Path source(Content content) throws IOException {
        Path source = directory.resolve(content.name());
        return Files.exists(source) ? source : Files.write(source, content.bytes());
    }

    Path tree(Map<String, Content> files) throws IOException {
        Path tree = Files.createTempDirectory(directory, "tree");
        for (Map.Entry<String, Content> file : files.entrySet()) {
            Path place = tree.resolve(file.getKey());
            Files.createDirectories(place.getParent());
            Files.createLink(place, source(file.getValue()));
        }
        return tree;
    }

    // S3.

    /** Creates the bucket first, because a command may have deleted it with its files. */
    S3Connection.Reply s3(int node, String method, String target, Map<String, String> headers, byte[] body)
            throws Exception {
        int port = Objects.requireNonNull(running.get(node)).s3().address().getPort();
        try (S3Connection connection = new S3Connection(port, S3_TIMEOUT)) {
            String bucket = "/" + target.split("[/?]", -1)[0];
            if (connection.call("GET", bucket + "?location=").head().status() == 404) {
                connection.call("PUT", bucket).requireSuccess();
            }
            S3Connection.Reply reply = connection.call(method, "/" + target, headers, body);
            int status = reply.head().status();
            if (status == 409 || status == 503 || (status == 200 && reply.body().contains("<Error>"))) {
                throw new Rejected(reply.toString());
            }
            return reply.requireSuccess();
        }
    }

    static Map<String, String> note(String note) {
        return note.isEmpty() ? Map.of() : Map.of("x-amz-meta-note", note);
    }

    /** Begins an upload, and sends its parts to another node, as a load balancer may. */
    Upload upload(int node, String path, Content content, String note) throws Exception {
        String id = s3(node, "POST", path + "?uploads=", note(note), new byte[0])
                .all("UploadId")
                .get(0);
        int other = running.keySet().stream()
                .filter(number -> number != node)
                .findFirst()
                .orElseThrow();
        byte[] bytes = content.bytes();
        StringBuilder parts = new StringBuilder();
        for (int part = 0; part <= bytes.length / PART_BYTES; part++) {
            byte[] body = Arrays.copyOfRange(bytes, part * PART_BYTES, Math.min(bytes.length, (part + 1) * PART_BYTES));
            String target = path + "?partNumber=" + (part + 1) + "&uploadId=" + id;
            String etag = s3(other, "PUT", target, Map.of(), body).head().etag();
            parts.append("<Part><PartNumber>" + (part + 1) + "</PartNumber><ETag>" + etag + "</ETag></Part>");
        }
        return new Upload(path + "?uploadId=" + id, parts.toString());
    }

    void complete(int node, Upload upload) throws Exception {
        String xml = "<CompleteMultipartUpload>" + upload.parts() + "</CompleteMultipartUpload>";
        s3(node, "POST", upload.target(), Map.of(), xml.getBytes(UTF_8));
    }

    // The disks.

    /** Returns the files below a directory by their relative paths. Leaves out those that a node removes meanwhile. */
    static Map<String, Path> list(Path directory) {
        Map<String, Path> files = new TreeMap<>();
        for (String name : Objects.requireNonNullElse(directory.toFile().list(), new String[0])) {
            Path child = directory.resolve(name);
            if (Files.isRegularFile(child)) {
                files.put(name, child);
            } else {
                list(child).forEach((below, file) -> files.put(name + "/" + below, file));
            }
        }
        return files;
    }

    /** Backups get their own copies first, as on another disk. */
    void damage(Path file, Content content) throws IOException {
        for (Path backup : backups) {
            for (Path linked : list(backup).values()) {
                if (Files.isSameFile(linked, file)) {
                    Files.delete(linked);
                    Files.write(linked, content.bytes());
                }
            }
        }
        FileTime time = Files.getLastModifiedTime(file);
        try (RandomAccessFile out = new RandomAccessFile(Modes.writable(file).toFile(), "rw")) {
            out.seek(content.bytes().length / 2);
            out.write(~content.bytes()[content.bytes().length / 2]);
        }
        Files.setLastModifiedTime(file, time);
    }

    void damageUnpublished(int node, Content content) throws IOException {
        Map<String, Path> published = list(root(node));
        published.keySet().removeIf(path -> path.startsWith(OWN_DIRECTORY));
        // The link stays valid while the node moves or deletes the file.
        Path link = directory.resolve("link");
        for (String place : List.of("kept", "trash")) {
            for (Path file : list(root(node).resolve(OWN_DIRECTORY + place)).values()) {
                try {
                    Files.createLink(link, file);
                    boolean isChosen = Arrays.equals(Files.readAllBytes(link), content.bytes());
                    for (Path other : published.values()) {
                        isChosen &= !Files.isSameFile(link, other);
                    }
                    if (isChosen) {
                        damage(link, content);
                    }
                } catch (NoSuchFileException e) {
                    // The model allows an intact file too.
                } finally {
                    Files.deleteIfExists(link);
                }
            }
        }
    }

    void close() throws Exception {
        for (int node : List.copyOf(running.keySet())) {
            closeDoors(node);
        }
        cluster.close();
        TestCluster.wipe(directory);
    }
}
