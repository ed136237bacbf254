package io.filereplication.cli.cache;

import io.filereplication.config.SettingText;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The option that chooses the directory of the {@link DigestCache}. */
public final class CacheOption {
    private static final String OFF = "off";

    @Option(
            names = "--cache",
            paramLabel = "DIRECTORY",
            description =
                    "The directory that caches the SHA-256 of each local file; default: ~/.cache/file-replication. With '"
                            + OFF + "', every file is read.")
    private @Nullable String cache;

    public boolean isGiven() {
        return cache != null;
    }

    /** Returns null if nothing shall be remembered, or if the user has no home directory. */
    public @Nullable Path directory() {
        if (cache != null) {
            return cache.equals(OFF)
                    ? null
                    : SettingText.path(Path.of(""), "--cache", cache).toAbsolutePath();
        }
        String caches = System.getenv().getOrDefault("XDG_CACHE_HOME", "");
        if (!caches.startsWith("/")) {
            caches = System.getenv().getOrDefault("HOME", System.getProperty("user.home", "?")) + "/.cache";
        }
        return caches.startsWith("/") ? Path.of(caches, "file-replication") : null;
    }
}
