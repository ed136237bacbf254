package io.filereplication.testing;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;

/** The permissions of files, for tests that check them or that damage a read-only file. */
public final class Modes {
    private Modes() {}

    /** Lets the owner write to a published file, or to one of its links, and returns it. Ignores a missing file. */
    public static Path writable(Path file) {
        var _ = file.toFile().setWritable(true);
        return file;
    }

    /** Returns a text such as {@code r--r--r--}. Unlike {@link Files#isWritable}, it is the same for root. */
    public static String of(Path file) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(file));
    }

    public static Path set(Path file, String permissions) throws IOException {
        return Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(permissions));
    }
}
