package io.filereplication.testing;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;

/** The list of the API in .mvn/api.txt. */
public final class ApiList {
    private static final Pattern PACKAGE = Pattern.compile("(?m)^([.a-z0-9]+): .+((?:\\R  .+)+)");

    private ApiList() {}

    /**
     * Binary names, such as {@code io.filereplication.status.RaftHealth$Problem}. Tests run in the directory of their
     * module.
     */
    public static List<String> names() throws IOException {
        return PACKAGE.matcher(Files.readString(Path.of("..", ".mvn", "api.txt")))
                .results()
                .flatMap(listed -> Arrays.stream(listed.group(2).strip().split("\\s+", -1))
                        .map(type -> listed.group(1) + "." + type.replace('.', '$')))
                .toList();
    }
}
