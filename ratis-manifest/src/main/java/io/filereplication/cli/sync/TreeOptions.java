package io.filereplication.cli.sync;

import io.filereplication.config.SettingText;
import io.filereplication.node.control.CommandFailure;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options of the commands whose source is a directory. */
final class TreeOptions {
    private static final String OFF = "off";

    @Option(
            names = "--exclude",
            paramLabel = "PATTERN",
            description =
                    "Neither puts nor deletes the files that match; can be repeated. As in rsync, '*.tmp' matches anywhere, '/build' only at the top, and 'cache/' only directories.")
    private List<String> excluded = new ArrayList<>();

    @Option(
            names = {"-L", "--follow-links"},
            description = "Follows symbolic links. By default, links are reported and skipped.")
    boolean followsLinks;

    @Option(
            names = "--cache",
            paramLabel = "DIRECTORY",
            description =
                    "The directory that caches the SHA-256 of each source file; default: ~/.cache/file-replication. With '"
                            + OFF + "', every file is read.")
    private @Nullable String cache;

    boolean isAnyGiven() {
        return !excluded.isEmpty() || followsLinks || cache != null;
    }

    Excludes excludes() throws CommandFailure {
        return new Excludes(excluded);
    }

    /** Returns null if nothing shall be remembered, or if the user has no home directory. */
    @Nullable
    Path cacheDirectory() {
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
