package io.filereplication.failover.sqlite;

import io.filereplication.Sha256;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.DigestInputStream;
import java.security.MessageDigest;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The published files: a base, which is a complete database, and the write-ahead logs of the later batches.
 *
 * <pre>
 * 000000000041-5d0c7be2.db
 * 000000000042-91aa03f7.wal
 * 000000000043-0be64c18.wal
 * </pre>
 *
 * The random part tells a file from one that got the same number after a restore.
 *
 * @param names in ascending order
 */
record Checkpoint(Path directory, List<String> names, Verifier verifier) {
    static final String BASE = ".db";
    static final String LOG = ".wal";
    static final Pattern NAME = Pattern.compile("\\d{12}-\\p{XDigit}{8}\\.(db|wal)");

    @FunctionalInterface
    interface Verifier {
        /** Throws if the file {@code name} should have another digest. */
        void verify(String name, Sha256 found) throws IOException;
    }

    static Checkpoint in(Path directory, Verifier verifier) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            List<String> names =
                    files.map(file -> file.getFileName().toString()).sorted().toList();
            return new Checkpoint(directory, names, verifier);
        }
    }

    static String nameAfter(String previous, String suffix) throws IOException {
        return String.format(Locale.ROOT, "%012d-%.8s%s", number(previous) + 1, UUID.randomUUID(), suffix);
    }

    /** The empty name stands for the database before its first write. */
    static long number(String name) throws IOException {
        if (name.isEmpty()) {
            return 0;
        }
        if (!NAME.matcher(name).matches()) {
            throw new IOException("The file " + name + " belongs to no SqliteDatabase,"
                    + " whose directory has only its base and its logs: move the file, or choose another directory");
        }
        return Long.parseLong(name, 0, 12, 10);
    }

    /** Hashes the bytes that it copies, because the next base would carry their damage to every member. */
    void copy(String name, Path target) throws IOException {
        MessageDigest digest = Sha256.newDigest();
        try (InputStream in = new DigestInputStream(Files.newInputStream(directory.resolve(name)), digest)) {
            Files.copy(in, target, StandardCopyOption.REPLACE_EXISTING);
        }
        verifier.verify(name, Sha256.of(digest.digest()));
    }
}
