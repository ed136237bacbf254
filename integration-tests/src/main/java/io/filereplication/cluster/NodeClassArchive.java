package io.filereplication.cluster;

import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.List;

/**
 * The classes of a node, in the form that Java keeps in memory. Without this archive, a node uses half of the processor
 * time of its start to load classes, and each build starts more than a hundred nodes. The first test that needs a node
 * makes the archive, beside the jar.
 */
final class NodeClassArchive {
    private NodeClassArchive() {}

    /** Returns Java's options for processes that run {@code jar}. Waits while another process makes the archive. */
    static synchronized List<String> options(Path jar) throws IOException, InterruptedException {
        Path archive = jar.resolveSibling("node-classes.jsa");
        try (FileChannel channel = FileChannel.open(
                        jar.resolveSibling("node-classes.lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
                FileLock lock = channel.lock()) {
            if (!isNewer(archive, jar)) {
                write(archive);
            }
        }
        // Java archives no classes of directories. The file is empty then.
        return Files.size(archive) == 0 ? List.of() : List.of("-XX:SharedArchiveFile=" + archive);
    }

    private static boolean isNewer(Path archive, Path jar) throws IOException {
        return Files.exists(archive)
                && Files.getLastModifiedTime(archive).compareTo(Files.getLastModifiedTime(jar)) > 0;
    }

    /** Runs two nodes with TLS and HTTP. One writes the classes that it has used when it ends. */
    private static void write(Path archive) throws IOException, InterruptedException {
        Path home = Files.createTempDirectory("node-classes");
        Path written = home.resolve("archive");
        List<String> ids = List.of("n1", "n2");
        String tls = "-Dnode.tls=secret";
        try (Commands commands = new Commands(home, List.of())) {
            commands.startAmong(ids, "n2", tls);
            commands.javaOption("-XX:ArchiveClassesAtExit=" + written);
            commands.startAmong(ids, "n1", tls, "--http", "127.0.0.1:" + FreePorts.next());
            for (String id : ids) {
                commands.awaitWell(id);
                commands.on(id, "put", home.resolve("secret").toString(), id).succeeds();
            }
            commands.stop("n1");
            if (!Files.exists(written)) {
                Files.createFile(written);
            }
            Files.move(written, archive, StandardCopyOption.REPLACE_EXISTING);
        } finally {
            TestCluster.wipe(home);
        }
    }
}
