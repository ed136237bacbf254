package io.filereplication.cli.read;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.text.Normalizer.Form.NFC;
import static java.text.Normalizer.Form.NFD;
import static java.text.Normalizer.normalize;
import static java.util.Locale.ROOT;

import io.filereplication.FilePath;
import io.filereplication.cli.cache.Stamp;
import io.filereplication.disk.Trees;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The local directory that {@code get -r} fills. No link below it is followed, and no node's storage root is entered.
 * Not thread-safe.
 */
final class TargetTree {
    /** The real path of the directory. */
    final Path root;

    private final Set<String> listed = new HashSet<>();
    /** The directories that have passed all checks since {@link #forgetDirectories}, by their names. */
    private final Map<String, Path> checked = new HashMap<>();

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
     * Checks or creates each directory of a file, and returns its place. Call this before each write.
     *
     * @param name the end of a {@link FilePath}, so it has no segment '..'
     */
    Path reach(String name) throws IOException {
        int slash = name.lastIndexOf('/');
        return resolve(slash < 0 ? root : reachDirectory(name.substring(0, slash)), name.substring(slash + 1));
    }

    private Path reachDirectory(String name) throws IOException {
        Path known = checked.get(name);
        if (known != null && isReachedWithoutLinks(known)) {
            return known;
        }
        Path place = reach(name);
        if (!hasDirectory(place)) {
            Files.createDirectory(place);
        }
        checked.put(name, place);
        return place;
    }

    /** Checks all levels in one call. */
    private static boolean isReachedWithoutLinks(Path directory) {
        try {
            return directory.toRealPath().equals(directory);
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns the place of a file for reading, or null if one of its directories is missing. Writes nothing. */
    @Nullable
    Path find(String name) throws IOException {
        int slash = name.lastIndexOf('/');
        Path directory = slash < 0 ? root : findDirectory(name.substring(0, slash));
        return directory == null ? null : resolve(directory, name.substring(slash + 1));
    }

    private @Nullable Path findDirectory(String name) throws IOException {
        Path known = checked.get(name);
        if (known != null) {
            return known;
        }
        Path place = find(name);
        if (place == null || !hasDirectory(place)) {
            return null;
        }
        checked.put(name, place);
        return place;
    }

    /**
     * Makes the next calls check each directory completely. Until then, {@link #find} trusts the directories that it
     * knows, and {@link #reach} only makes sure that none of them has vanished or become a link.
     */
    void forgetDirectories() {
        checked.clear();
    }

    /** Returns false if nothing is at {@code place}. Throws unless it is a directory that may be entered. */
    private static boolean hasDirectory(Path place) throws IOException {
        BasicFileAttributes seen;
        try {
            seen = Files.readAttributes(place, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
        } catch (NoSuchFileException e) {
            return false;
        }
        if (!seen.isDirectory()) {
            throw new ObstacleException(
                    place + " is a " + (seen.isSymbolicLink() ? "link" : "file") + ", not a directory: remove it");
        }
        if (isStorageRoot(place)) {
            throw new ObstacleException(place + " has a node's files: choose another target");
        }
        return true;
    }

    /**
     * Resolves {@code name}, and throws if it exists only under another spelling. A listing is slow, so it is made only
     * if two spellings both seem to exist.
     */
    private Path resolve(Path directory, String name) throws IOException {
        Path place = directory.resolve(name);
        if (hasOtherSpelling(directory, name) && Files.exists(place) && !listed.contains(directory + "/" + name)) {
            try (Stream<Path> stored = Files.list(directory)) {
                stored.forEach(each -> listed.add(directory + "/" + each.getFileName()));
            }
            if (!listed.contains(directory + "/" + name)) {
                throw new ObstacleException(Trees.twin(place));
            }
        }
        return place;
    }

    private static boolean hasOtherSpelling(Path directory, String name) {
        // The normalizer is slow in a new JVM.
        boolean isAscii = name.getBytes(UTF_8).length == name.length();
        String[] spellings = isAscii
                ? new String[] {name.toLowerCase(ROOT), name.toUpperCase(ROOT)}
                : new String[] {
                    name.toLowerCase(ROOT), name.toUpperCase(ROOT), normalize(name, NFC), normalize(name, NFD)
                };
        for (String other : spellings) {
            if (!other.equals(name) && Files.exists(directory.resolve(other))) {
                return true;
            }
        }
        return false;
    }

    /** Returns the stamp of the regular file at {@code place}, or null. Throws if something else is in the way. */
    static @Nullable Stamp stamp(Path place, boolean mayReplaceLinks) throws IOException {
        Stamp seen;
        try {
            seen = Stamp.of(place, LinkOption.NOFOLLOW_LINKS);
        } catch (NoSuchFileException e) {
            return null;
        }
        if (seen.isFile()) {
            return seen;
        }
        if (seen.isDirectory()) {
            throw new ObstacleException(place + " is a directory: remove it");
        }
        if (!seen.isLink()) {
            throw new ObstacleException(place + " is a device or a pipe: remove it, or get this file without -r");
        }
        if (!mayReplaceLinks) {
            throw new ObstacleException(place + " is a link: replace it with --force");
        }
        return null;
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
