package io.filereplication.manifest;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Simulates a power loss in a real directory. {@link #losePower} removes names that were not fsynced and empties files
 * that were not fsynced. Files and directories are identified by inode: after a rename only the new name must be
 * fsynced.
 */
final class ForgetfulDisk implements SnapshotFiles.DiskSync {
    private final Set<Object> files = new HashSet<>();
    private final Map<Object, Set<Object>> directories = new HashMap<>();

    @Override
    public synchronized void sync(Path path) throws IOException {
        if (Files.isDirectory(path)) {
            directories.put(inode(path), entries(path));
        } else {
            files.add(inode(path));
        }
    }

    /** Fsyncs everything below {@code root}. */
    synchronized void forceAll(Path root) throws IOException {
        try (Stream<Path> all = Files.walk(root)) {
            for (Path path : all.toList()) {
                sync(path);
            }
        }
    }

    synchronized void losePower(Path root) throws IOException {
        try (Stream<Path> below = Files.list(root)) {
            for (Path path : below.toList()) {
                if (!directories.getOrDefault(inode(root), Set.of()).contains(entry(path))) {
                    delete(path);
                } else if (Files.isDirectory(path)) {
                    losePower(path);
                } else if (!files.contains(inode(path))) {
                    Files.write(path, new byte[0]);
                }
            }
        }
    }

    private static void delete(Path tree) throws IOException {
        try (Stream<Path> all = Files.walk(tree)) {
            for (Path path : all.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(path);
            }
        }
    }

    private static Set<Object> entries(Path directory) throws IOException {
        Set<Object> entries = new HashSet<>();
        try (Stream<Path> all = Files.list(directory)) {
            for (Path path : all.toList()) {
                entries.add(entry(path));
            }
        }
        return entries;
    }

    private static Object entry(Path path) throws IOException {
        return Map.entry(String.valueOf(path.getFileName()), inode(path));
    }

    private static Object inode(Path path) throws IOException {
        return Files.readAttributes(path, BasicFileAttributes.class).fileKey();
    }
}
