package io.filereplication.testing;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;

/** The table "The API" of docs/embedding.md. */
public final class ApiList {
    private static final Pattern ROW =
            Pattern.compile("(?m)^\\| `(io\\.filereplication[.a-z0-9]*)` \\| .+ \\| `(.+)` \\|$");

    private ApiList() {}

    /** Binary names, such as {@code io.filereplication.status.RaftHealth$Problem}. Tests run in the directory of their module. */
    public static List<String> names() throws IOException {
        return ROW.matcher(Files.readString(Path.of("..", "docs", "embedding.md")))
                .results()
                .flatMap(row -> Arrays.stream(row.group(2).split("`, `", -1))
                        .map(type -> row.group(1) + "." + type.replace('.', '$')))
                .toList();
    }
}
