package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.operator.Ledger.View;
import io.filereplication.plugin.FileReplicationNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** Makes views and backups of one running node, and writes the files that they really contain into the ledger. */
final class Views {
    private static final Duration WAIT = Duration.ofMillis(500);
    private static final String BACKUP_NAME = "2027-01-01T00-00-00Z";

    private final String id;
    private final FileReplicationNode node;
    private final Path storageRoot;
    private final Path scratch;
    private final Predicate<FileEntry> wanted;

    Views(Machine machine, FileReplicationNode node) throws IOException {
        this.id = machine.id();
        this.node = node;
        this.storageRoot = machine.storageRoot();
        this.scratch = Files.createDirectories(machine.scratch());
        this.wanted = machine.wanted();
    }

    /** The history of the node's manifest, or null. */
    UUID history() {
        return node.group().manifest().history();
    }

    void view(Ledger ledger) throws InterruptedException {
        Path directory = scratch.resolve("view");
        try {
            long index = node.files().view("", directory, WAIT).logIndex();
            ledger.views.add(new View("view of " + id, history(), index, digests(directory), wanted));
            DiskImage.delete(directory);
        } catch (StorageException e) {
            if (Files.exists(directory)) {
                ledger.violations.add("A view of " + id + " left its directory behind: " + e);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Sends the request of {@code fr backup} to the node. Returns the result, for people. */
    String backUp(Ledger ledger, boolean isLocal) throws IOException {
        Path backups = scratch.resolve("backups");
        // The path of a socket has at most about 100 bytes.
        Path socket = Files.createTempDirectory("campaign").resolve("socket");
        try {
            long index = BackupCall.run(node, storageRoot, socket, backups.resolve(BACKUP_NAME), isLocal, WAIT);
            ledger.views.add(
                    new View("backup of " + id, history(), index, digests(backups.resolve(BACKUP_NAME)), wanted));
            return "index " + index;
        } catch (BackupCall.Rejected e) {
            return e.getMessage();
        } finally {
            DiskImage.delete(backups);
            DiskImage.delete(socket.getParent());
        }
    }

    /** Hashes the files below {@code root}, without the product's own directory, in which a node may delete files meanwhile. */
    static Map<FilePath, Sha256> digests(Path root) throws IOException {
        Map<FilePath, Sha256> digests = new HashMap<>();
        try (Stream<Path> children = Files.list(root)) {
            for (Path child : children.filter(path -> !path.endsWith(FilePath.RESERVED_SEGMENT))
                    .toList()) {
                try (Stream<Path> all = Files.walk(child)) {
                    for (Path file : all.filter(Files::isRegularFile).toList()) {
                        digests.put(FilePath.of(root.relativize(file).toString()), digest(Files.readAllBytes(file)));
                    }
                }
            }
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
        return digests;
    }

    static Sha256 digest(byte[] content) {
        return Sha256.of(Sha256.newDigest().digest(content));
    }
}
