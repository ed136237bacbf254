package io.filereplication.failover;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/** The class that programs have copied from the manual of 2.0.0. */
final class CopiedWriter {
    static final String PREFIX = "db/";
    private static final FilePath TOKEN = FilePath.of("db-writer");

    private final FileReplication files;
    private final FileEntry token;
    private Set<FilePath> published = new HashSet<>();

    /** Takes the token, and then fills the empty directory {@code work} with the last checkpoint. */
    CopiedWriter(FileReplication files, FollowedViews views, String address, Path work) throws Exception {
        this.files = files;
        byte[] claim = UUID.randomUUID().toString().getBytes(StandardCharsets.UTF_8); // no two tokens are equal
        try (FileChange change = files.change()) {
            change.write(TOKEN, Attributes.of(Map.of("address", address)), out -> out.write(claim));
            token = change.commit().get(0);
        }
        try (FollowedViews.Lease lease = views.acquireCurrent(Duration.ofMinutes(1))) {
            for (FileEntry file : lease.view().files()) {
                Path source = lease.directory().resolve(file.path().value());
                Path target = work.resolve(source.getFileName());
                if (isImmutable(file.path())) {
                    Files.createLink(target, source);
                } else {
                    try (InputStream in = files.open(file).newInputStream()) {
                        Files.copy(in, target); // a copy of the path would be read-only, like the view
                    }
                }
                published.add(file.path());
            }
        }
    }

    /** Returns true if the engine never changes such a file, and never uses its name again. */
    private static boolean isImmutable(FilePath path) {
        return path.value().endsWith(".sst");
    }

    /** Returns when a majority has the checkpoint. Conflicts if another writer has taken the token. */
    void publish(Path checkpoint) throws Exception {
        Set<FilePath> needed = new HashSet<>();
        try (FileChange change = files.change();
                DirectoryStream<Path> sources = Files.newDirectoryStream(checkpoint)) {
            for (Path source : sources) {
                FilePath path = FilePath.of(PREFIX + source.getFileName());
                if (!isImmutable(path) || !published.contains(path)) {
                    change.put(path, source);
                }
                needed.add(path);
            }
            published.stream().filter(path -> !needed.contains(path)).forEach(change::delete);
            change.expect(TOKEN, token).commit();
        }
        published = needed;
    }

    /** Returns false once this node has seen another writer's token. */
    boolean hasToken() {
        return token.equals(files.get(TOKEN));
    }

    /** The address of the last writer that this node has seen. */
    static Optional<String> address(FileReplication files) {
        return Optional.ofNullable(files.get(TOKEN))
                .map(token -> token.attributes().asMap().get("address"));
    }
}
