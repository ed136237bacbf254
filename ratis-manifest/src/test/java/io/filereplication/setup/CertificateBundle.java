package io.filereplication.setup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Joins certificates into one file. {@code root} has signed {@code intermediate}, which has signed {@code own} for
 * 127.0.0.1. {@code other-root} is unrelated. {@code expired-intermediate} has the name and the key of
 * {@code intermediate}, and {@code other-intermediate} has only its name. {@code server-only}, {@code client-only} and
 * {@code server-and-client} are self-signed with {@link #KEY}, and name their uses.
 */
public final class CertificateBundle {
    private static final Path DIRECTORY =
            Path.of("src/test/resources/tls/chain").toAbsolutePath();

    /** The key of {@code own}. */
    public static final Path KEY = DIRECTORY.resolve("key.pem");

    /** The same key in the form that begins with {@code BEGIN EC PRIVATE KEY}. */
    public static final Path TRADITIONAL_KEY = DIRECTORY.resolve("traditional-key.pem");

    public static final Path ROOT = DIRECTORY.resolve("root.pem");

    private CertificateBundle() {}

    /** Returns a new file in {@code directory}. Spaces separate the names. */
    public static Path write(Path directory, String names) throws IOException {
        StringBuilder text = new StringBuilder();
        for (String name : names.split(" ", -1)) {
            text.append(Files.readString(DIRECTORY.resolve(name + ".pem")));
        }
        return Files.writeString(Files.createTempFile(directory, "bundle", ".pem"), text);
    }
}
