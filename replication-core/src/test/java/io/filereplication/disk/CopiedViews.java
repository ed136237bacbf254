package io.filereplication.disk;

import io.filereplication.StorageException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/** The views of fake disks: real directories, with copies in place of hard links. */
public final class CopiedViews {
    private CopiedViews() {}

    /** Like {@link Disk#show}. */
    public static void write(Path view, Set<String> created, Map<String, byte[]> files) throws StorageException {
        try {
            if (created.add("")) {
                Files.createDirectory(view);
            }
            for (Map.Entry<String, byte[]> file : files.entrySet()) {
                Files.write(
                        Trees.createParents(view, file.getKey(), created),
                        file.getValue(),
                        StandardOpenOption.CREATE_NEW);
            }
        } catch (IOException e) {
            throw new AssertionError("The view " + view + " is not as its maker believes", e);
        }
    }

    /** Returns the files of any view. Fails if it has an empty directory besides the one of its prefix. */
    public static Map<String, byte[]> read(Path view) {
        Map<String, byte[]> files = new TreeMap<>();
        List<Path> empty = new ArrayList<>();
        try {
            Trees.walk(view, file -> files.put(view.relativize(file).toString(), Files.readAllBytes(file)), each -> {
                try (Stream<Path> inside = Files.list(each)) {
                    if (inside.findAny().isEmpty()) {
                        empty.add(each);
                    }
                }
            });
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        if (empty.size() > (files.isEmpty() ? 1 : 0)) {
            throw new AssertionError("A view has the empty directories " + empty);
        }
        return files;
    }
}
