package io.filereplication.recovery;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Lists directories. */
final class Directories {
    private Directories() {}

    /** Returns the entries that match {@code glob}, sorted; none if the directory does not exist. */
    static List<Path> list(Path directory, String glob) throws IOException {
        List<Path> found = new ArrayList<>();
        if (Files.isDirectory(directory)) {
            try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory, glob)) {
                entries.forEach(found::add);
            }
        }
        found.sort(null);
        return found;
    }

    static String nameOf(Path path) {
        return String.valueOf(path.getFileName());
    }
}
