package io.filereplication.cli.sync;

import io.filereplication.cli.cache.CacheOption;
import io.filereplication.node.control.CommandFailure;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The options of the commands whose source is a directory. */
final class TreeOptions {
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

    @Mixin
    final CacheOption cache = new CacheOption();

    boolean isAnyGiven() {
        return !excluded.isEmpty() || followsLinks || cache.isGiven();
    }

    Excludes excludes() throws CommandFailure {
        return new Excludes(excluded);
    }
}
