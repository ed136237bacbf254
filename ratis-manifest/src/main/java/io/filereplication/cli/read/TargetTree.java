package io.filereplication.cli.read;

import static java.text.Normalizer.Form.NFC;
import static java.text.Normalizer.Form.NFD;
import static java.text.Normalizer.normalize;
import static java.util.Locale.ROOT;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.Trees;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.HashSet;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The local directory that {@code get -r} fills. No link below it is followed, and no node's storage root is entered.
 * Not thread-safe.
 */
final class TargetTree {
    private final Path root;
    private final Set<String> listed = new HashSet<>();
    private final byte[] buffer = new byte[MessageChannel.DATA_BYTES];

    /** Creates the directory if it does not exist. The directory itself may be a link. */
    TargetTree(Path directory) throws CommandFailure, IOException {
        Path absolute = directory.toAbsolutePath();
        boolean exists = Files.exists(absolute, LinkOption.NOFOLLOW_LINKS);
        Path existing = exists ? absolute : absolute.getParent();
        if (existing == null || !Files.isDirectory(existing)) {
            throw ExitCode.USAGE.because(
                    exists
                            ? directory + " is not a directory: choose another target"
                            : "There is no directory " + existing + ": make it first");
        }
        for (Path above = existing.toRealPath(); above != null; above = above.getParent()) {
            if (isStorageRoot(above)) {
                throw ExitCode.USAGE.because(directory + " is among a node's files, " + above
                        + ": choose a target outside, or use 'fr cp -r'");
            }
        }
        root = (exists ? absolute : Files.createDirectory(absolute)).toRealPath();
    }

    private static boolean isStorageRoot(Path directory) {
        return Files.exists(directory.resolve(FilePath.RESERVED_SEGMENT).resolve("lock"));
    }

    /** A file cannot get its place. The message completes a sentence about the file. */
    static final class ObstacleException extends IOException {
        private static final long serialVersionUID = 1L;

        ObstacleException(String message) {
            super(message);
        }
    }

    /**
     * Creates the directories of a file, and returns its place.
     *
     * @param name the end of a {@link FilePath}, so it has no segment '..'
     */
    Path reach(String name) throws IOException {
        Path place = root;
        String[] segments = name.split("/", -1);
        for (int i = 0; i < segments.length - 1; i++) {
            place = resolve(place, segments[i]);
            BasicFileAttributes seen = stat(place);
            if (seen == null) {
                Files.createDirectory(place);
            } else if (!seen.isDirectory()) {
                throw new ObstacleException(
                        place + " is a " + (seen.isSymbolicLink() ? "link" : "file") + ", not a directory: remove it");
            } else if (isStorageRoot(place)) {
                throw new ObstacleException(place + " has a node's files: choose another target");
            }
        }
        return resolve(place, segments[segments.length - 1]);
    }

    /**
     * Resolves {@code name}, and throws if it exists only under another spelling. A listing is slow, so it is made only
     * if two spellings both seem to exist.
     */
    private Path resolve(Path directory, String name) throws IOException {
        Path place = directory.resolve(name);
        var all = Stream.of(name.toLowerCase(ROOT), name.toUpperCase(ROOT), normalize(name, NFC), normalize(name, NFD));
        if (Files.exists(place)
                && !listed.contains(directory + "/" + name)
                && all.anyMatch(other -> !other.equals(name) && Files.exists(directory.resolve(other)))) {
            try (Stream<Path> stored = Files.list(directory)) {
                stored.forEach(each -> listed.add(directory + "/" + each.getFileName()));
            }
            if (!listed.contains(directory + "/" + name)) {
                throw new ObstacleException(Trees.twin(place));
            }
        }
        return place;
    }

    private static @Nullable BasicFileAttributes stat(Path path) throws IOException {
        try {
            return Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
        } catch (NoSuchFileException e) {
            return null;
        }
    }

    /**
     * Returns true if the file at {@code place} has the content of {@code entry}. Throws if something else is in the
     * way.
     */
    boolean has(Path place, FileEntry entry, boolean mayReplaceLinks) throws IOException {
        BasicFileAttributes seen = stat(place);
        if (seen != null && seen.isDirectory()) {
            throw new ObstacleException(place + " is a directory: remove it");
        }
        if (seen != null && seen.isOther()) {
            throw new ObstacleException(place + " is a device or a pipe: remove it, or get this file without -r");
        }
        if (seen != null && seen.isSymbolicLink() && !mayReplaceLinks) {
            throw new ObstacleException(place + " is a link: replace it with --force");
        }
        if (seen == null || !seen.isRegularFile() || seen.size() != entry.sizeBytes()) {
            return false;
        }
        try (InputStream in = Files.newInputStream(place, LinkOption.NOFOLLOW_LINKS)) {
            return FileHasher.sha256(in, buffer, _ -> {}).equals(entry.sha256());
        }
    }

    /**
     * The files in the directory.
     *
     * @param isComplete false if a directory could not be read
     */
    record Count(long files, boolean isComplete) {}

    /** Counts the regular files, and deletes the partial files of killed commands. */
    Count sweep() throws IOException {
        var visitor = new SimpleFileVisitor<Path>() {
            long files;
            boolean isComplete = true;

            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes seen) {
                if (seen.isRegularFile()
                        && !(TargetFile.isAbandoned(file) && file.toFile().delete())) {
                    files++;
                }
                return FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult visitFileFailed(Path file, IOException failure) {
                isComplete = false;
                return FileVisitResult.CONTINUE;
            }
        };
        Files.walkFileTree(root, visitor);
        return new Count(visitor.files, visitor.isComplete);
    }

    @Override
    public String toString() {
        return root.toString();
    }
}
