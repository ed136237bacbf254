package io.filereplication.disk;

import io.filereplication.FilePath;
import io.filereplication.StorageException;
import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.text.Normalizer;
import java.util.Locale;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** Validates a storage root at startup. A failed check throws an exception that gives the reason in one sentence. */
final class RootChecks {
    /** Maximum length of a path on Linux ({@code PATH_MAX}) in bytes, including the terminating zero. */
    static final int PLATFORM_PATH_BYTES = 4_096;
    /** Maximum length of the root in bytes. Every valid path still fits below such a root. */
    static final int MAX_ROOT_BYTES = PLATFORM_PATH_BYTES - 1 - 1 - FilePath.MAX_BYTES;

    private RootChecks() {}

    static void platform(Path root) throws StorageException {
        if (!root.getFileSystem().supportedFileAttributeViews().contains("unix")) {
            throw new StorageException("Storage root " + root
                    + " is on a platform without inodes and directory fsync; use a Unix file system");
        }
    }

    static void longestPath(Path root) throws StorageException {
        int bytes = root.toString().getBytes(StandardCharsets.UTF_8).length;
        if (bytes > MAX_ROOT_BYTES) {
            throw new StorageException(
                    "Storage root " + root + " has " + bytes + " bytes; with a path of " + FilePath.MAX_BYTES
                            + " bytes below it the platform's limit of " + PLATFORM_PATH_BYTES
                            + " is exceeded; use a root of at most "
                            + MAX_ROOT_BYTES);
        }
    }

    /**
     * Checks that Java encodes file names in UTF-8. {@code encoding} is the system property {@code sun.jnu.encoding}.
     */
    static void nameEncoding(@Nullable String encoding) throws StorageException {
        if (encoding == null || !Charset.forName(encoding).equals(StandardCharsets.UTF_8)) {
            throw new StorageException("File names are encoded as " + encoding
                    + ", not as UTF-8; start Java with a UTF-8 locale, for example LC_ALL=C.UTF-8");
        }
    }

    /**
     * Checks that the file system keeps names unchanged and allows 255 bytes in a name. Returns {@link Disk#folding},
     * and warns if the disk has twins.
     */
    static @Nullable UnaryOperator<String> names(Path directory, Consumer<String> warnings) throws StorageException {
        // Only ASCII, because ZFS counts the length of the normalized name.
        var _ = probe(directory, "x".repeat(FilePath.MAX_SEGMENT_BYTES), "y");
        boolean foldsCase = probe(directory, "Probe", "probe");
        boolean normalizes = probe(directory, "probe-\u00e9\u4e2d", "probe-e\u0301\u4e2d");
        if (!foldsCase && !normalizes) {
            return null;
        }
        warnings.accept("the file system of " + directory.getParent() + " ignores "
                + (!normalizes ? "case" : foldsCase ? "case and Unicode normalization" : "Unicode normalization")
                + " in names: a path is blocked on this node while one of its segments exists under another spelling");
        return name -> {
            String cased = foldsCase ? name.toLowerCase(Locale.ROOT) : name;
            return normalizes ? Normalizer.normalize(cased, Normalizer.Form.NFC) : cased;
        };
    }

    /** Creates the file {@code name} for a moment, and returns true if {@code other} exists meanwhile. */
    private static boolean probe(Path directory, String name, String other) throws StorageException {
        try {
            Path probe = Files.write(directory.resolve(name), new byte[0]);
            try (var listed = Files.list(directory)) {
                if (listed.noneMatch(path -> path.getFileName().toString().equals(name))) {
                    throw new StorageException("The file system of " + directory
                            + " changes file names; use a file system that keeps names unchanged");
                }
                return Files.exists(directory.resolve(other));
            } finally {
                Files.deleteIfExists(probe);
            }
        } catch (IOException | InvalidPathException e) {
            throw new StorageException(
                    "The file system of " + directory + " refuses the file name " + name
                            + "; use a file system that allows names of " + FilePath.MAX_SEGMENT_BYTES
                            + " bytes in UTF-8",
                    e);
        }
    }

    /** The user that owns the files which this process creates. */
    record User(int id, String name) {}

    /** Creates a file to find the user, because Java does not know the id of a user without a name. */
    static User user(Path directory) throws IOException {
        Path probe = Files.write(directory.resolve("probe-owner"), new byte[0]);
        try {
            return new User(
                    (Integer) Files.getAttribute(probe, "unix:uid"),
                    Files.getOwner(probe).getName());
        } finally {
            Files.deleteIfExists(probe);
        }
    }
}
