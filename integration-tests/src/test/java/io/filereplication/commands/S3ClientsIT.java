package io.filereplication.commands;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.cluster.Commands;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;

/**
 * Real S3 clients against three nodes, with the settings of docs/s3.md. Each client has a script in {@code s3-clients},
 * which finds the nodes in the variables {@code N1} to {@code N3}, and files to upload in {@code tree}. A client that
 * is not in the path is skipped.
 */
@EnabledIfSystemProperty(named = "s3.clients", matches = "true")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class S3ClientsIT {
    private static final Path SCRIPTS = Path.of("src/test/resources/io/filereplication/commands/s3-clients");
    private static final List<String> NODES = List.of("n1", "n2", "n3");
    private static final List<String> ODD_NAMES = List.of(
            "a b/c+d.txt",
            "a b.txt",
            "100%/%41 =&?#.csv",
            "größe/日本語 😀",
            "<x>'\";,@$~*[1](2){3}",
            ".hidden/ lead",
            "dot./trail ");
    /** The exit code of a script that lacks a part of its client. */
    private static final int SKIPPED = 77;

    private final Map<String, String> environment = new HashMap<>();
    private Commands commands;
    private Path home;

    @BeforeAll
    void start(@TempDir Path directory) throws Exception {
        home = directory;
        commands = new Commands(home);
        Path keys = home.resolve("s3-keys");
        commands.run("secret", "generate", "--s3", keys.toString()).succeeds();
        for (String id : NODES) {
            String address = "127.0.0.1:" + FreePorts.next();
            environment.put(id.replace('n', 'N'), "http://" + address);
            Path copy = Files.createDirectories(commands.directory(id)).resolve("s3-keys");
            Files.copy(keys, copy, StandardCopyOption.COPY_ATTRIBUTES);
            List<String> arguments = new ArrayList<>(List.of("--s3", address));
            NODES.forEach(peer -> arguments.addAll(List.of("--peer", commands.peer(peer))));
            commands.start(id, arguments.toArray(String[]::new));
        }
        Properties profile = new Properties();
        try (var lines = Files.newBufferedReader(keys)) {
            profile.load(lines);
        }
        environment.put("AWS_ACCESS_KEY_ID", profile.getProperty("aws_access_key_id"));
        environment.put("AWS_SECRET_ACCESS_KEY", profile.getProperty("aws_secret_access_key"));
        environment.put("AWS_ENDPOINT_URL", environment.get("N1"));
        // No client may read the user's own settings, or look for a cloud's metadata service.
        environment.put("HOME", home.toString());
        environment.put("AWS_EC2_METADATA_DISABLED", "true");
        environment.put("DUCKDB_EXTENSIONS", System.getProperty("user.home") + "/.duckdb/extensions");
        environment.put("PATH", System.getenv("PATH"));
        environment.put("LC_ALL", "C.UTF-8");
        writeTree();
        NODES.forEach(commands::awaitWell);
    }

    private void writeTree() throws IOException {
        Path tree = home.resolve("tree");
        for (String name : ODD_NAMES) {
            Files.createDirectories(tree.resolve(name).getParent());
            Files.writeString(tree.resolve(name), name);
        }
        Files.createFile(tree.resolve("empty"));
        // Three parts for the AWS CLI and boto3.
        byte[] large = new byte[(17 << 20) + 1];
        new Random(1).nextBytes(large);
        Files.write(tree.resolve("large"), large);
    }

    @AfterAll
    void stop() throws Exception {
        commands.close();
    }

    @Test
    void awsCliSyncsMovesAndPresigns() throws Exception {
        require("aws", "aws --version");
        require("curl", "curl --version");
        run("sh", script("aws.sh"));
        assertTreeIsOnEachNode("aws");
    }

    @Test
    void boto3TransfersPresignsAndWritesConditionally() throws Exception {
        requireModule("boto3");
        run("python3", script("with_boto3.py"));
        assertTreeIsOnEachNode("boto3");
    }

    @Test
    void rcloneKeepsHashesAndTimesAndCopiesOnTheServer() throws Exception {
        require("rclone", "rclone version");
        require("curl", "curl --version");
        run("sh", script("rclone.sh"));
        assertTreeIsOnEachNode("rclone");
    }

    @Test
    void duckDbWritesPartitionsAndReadsThemWithAGlob() throws Exception {
        requireModule("duckdb");
        createBucket("duckdb");
        Commands.Result result = commands.run(environment, List.of("python3", script("with_duckdb.py")));
        assumeTrue(result.code() != SKIPPED, "DuckDB's httpfs is not installed");
        result.succeeds();
    }

    @Test
    void deltaWritersOnDifferentNodesLoseNoCommit() throws Exception {
        requireModule("deltalake");
        requireModule("pyarrow");
        createBucket("deltalake");
        run("python3", script("with_deltalake.py"));
    }

    @Test
    void hadoopCreatesRenamesListsAndDeletesDirectories() throws Exception {
        createBucket("hadoop");
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        run(java, "-cp", System.getProperty("java.class.path"), script("WithHadoop.java"));
        assertTreeIsOnEachNode("hadoop");
    }

    /** For clients that cannot create a bucket. */
    private void createBucket(String name) {
        try (S3Client client = S3Client.builder()
                .endpointOverride(URI.create(environment.get("N1")))
                .forcePathStyle(true)
                .region(Region.US_EAST_1)
                .credentialsProvider(() -> AwsBasicCredentials.create(
                        environment.get("AWS_ACCESS_KEY_ID"), environment.get("AWS_SECRET_ACCESS_KEY")))
                .build()) {
            client.createBucket(request -> request.bucket(name));
        }
    }

    private void assertTreeIsOnEachNode(String bucket) throws Exception {
        for (String id : NODES) {
            commands.on(id, "catch-up", "--wait", "2m").succeeds();
            run("diff", "-r", "tree", commands.published(id, bucket + "/tree").toString());
        }
    }

    private void requireModule(String name) throws Exception {
        require(name, "python3 -c 'import " + name + "'");
    }

    private void require(String name, String probe) throws Exception {
        assumeTrue(commands.run(environment, List.of("sh", "-c", probe)).code() == 0, name + " is not installed");
    }

    private static String script(String name) {
        return SCRIPTS.resolve(name).toAbsolutePath().toString();
    }

    private void run(String... command) throws Exception {
        commands.run(environment, List.of(command)).succeeds();
    }
}
