package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.operator.Ledger.View;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** Makes views and backups of one running node, and writes the files that they really contain into the ledger. */
final class Views {
    static final Duration WAIT = Duration.ofMillis(500);

    private final NodeProcess node;
    private final Path scratch;
    private final Predicate<FileEntry> wanted;

    /** Empties {@code scratch}, where a killed node may have left a view. */
    Views(NodeProcess node, Path scratch, Predicate<FileEntry> wanted) throws IOException {
        DiskImage.delete(scratch);
        this.node = node;
        this.scratch = Files.createDirectories(scratch);
        this.wanted = wanted;
    }

    void view(Ledger ledger) {
        Path directory = scratch.resolve("view");
        String name = directory.toAbsolutePath().toString();
        Optional<Long> index = node.get(group -> {
            try {
                return Optional.of(group.files().view("", Path.of(name), WAIT).logIndex());
            } catch (StorageException e) {
                if (Files.exists(Path.of(name))) {
                    throw new IllegalStateException("A view left its directory behind: " + e, e);
                }
                return Optional.empty();
            }
        });
        try {
            if (index.isPresent()) {
                add(ledger, "view", index.get(), directory);
                DiskImage.delete(directory);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Writes a view or a backup of all files into the ledger. */
    void add(Ledger ledger, String kind, long index, Path directory) throws IOException {
        ledger.views.add(new View(kind + " of " + node, node.history(), index, digests(directory), wanted));
    }

    /**
     * Hashes the files below {@code root}, without the product's own directory, in which a node may delete files
     * meanwhile.
     */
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
