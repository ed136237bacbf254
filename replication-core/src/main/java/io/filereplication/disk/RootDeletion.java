package io.filereplication.disk;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Holds the lock of a storage root that has no other file system below it, and empties that root. Each method blocks.
 */
public final class RootDeletion implements AutoCloseable {
    /** A file system has this directory at its top, and only root may read it. */
    private static final String LOST_AND_FOUND = "lost+found";
    /** The mount point is the second word of each line, with octal escapes such as \\040 for a space. */
    private static final Path LINUX_MOUNTS = Path.of("/proc/self/mounts");

    private static final Pattern ESCAPE = Pattern.compile("\\\\([0-7]{3})");

    private final Path root;
    private final DirectoryLock lock;

    private RootDeletion(Path root, DirectoryLock lock) {
        this.root = root;
        this.lock = lock;
    }

    /** Throws if the root is in use, or if a volume is mounted below it. */
    public static RootDeletion begin(Path directory) throws IOException {
        Path root = directory.toRealPath();
        requireNoMount(root);
        DirectoryLock lock = LocalDisk.lock(root);
        if (lock == null) {
            throw new IOException("The storage root " + root + " is in use by a running group. Nothing was deleted."
                    + " Mount the removed group's own volume there, and try again");
        }
        return new RootDeletion(root, lock);
    }

    /** Only Linux lists its mounts, and only that list reveals a bind mount, which has the device of its source. */
    private static void requireNoMount(Path root) throws IOException {
        if (!Files.isReadable(LINUX_MOUNTS)) {
            requireOneDevice(root);
            return;
        }
        for (String line : new String(Files.readAllBytes(LINUX_MOUNTS), StandardCharsets.UTF_8).split("\n", -1)) {
            String point = line.isEmpty()
                    ? ""
                    : ESCAPE.matcher(line.split(" ", 3)[1])
                            .replaceAll(code ->
                                    Matcher.quoteReplacement(Character.toString(Integer.parseInt(code.group(1), 8))));
            if (point.startsWith(root + "/")) {
                throw mounted(point, root);
            }
        }
    }

    static void requireOneDevice(Path root) throws IOException {
        long device = deviceOf(root);
        for (Path entry : entriesExcept(root, LOST_AND_FOUND)) {
            Trees.walk(entry, file -> {}, directory -> {
                if (deviceOf(directory) != device) {
                    throw mounted(directory.toString(), root);
                }
            });
        }
    }

    private static long deviceOf(Path path) throws IOException {
        return FileIdentity.of(path, Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS))
                .device();
    }

    private static IOException mounted(String point, Path root) {
        return new IOException("A volume is mounted at " + point + ", below the storage root " + root
                + ". Nothing was deleted. Unmount it, and try again");
    }

    /** Deletes the plugin's own directory last, because it identifies the storage root after a crash. */
    public void deleteContent() throws IOException {
        for (Path entry : entriesExcept(root, LOST_AND_FOUND, Names.OWN)) {
            Trees.delete(entry);
        }
        DurableFiles.LOCAL.sync(root);
        Path own = root.resolve(Names.OWN);
        for (Path entry :
                entriesExcept(own, Path.of(LocalDisk.LOCK).getFileName().toString())) {
            Trees.delete(entry);
        }
        Files.deleteIfExists(root.resolve(LocalDisk.LOCK));
        lock.close(); // NFS keeps a deleted file in its directory while it is open
        Files.delete(own);
        DurableFiles.LOCAL.sync(root);
    }

    private static List<Path> entriesExcept(Path directory, String... names) throws IOException {
        Set<String> skipped = Set.of(names);
        List<Path> found = new ArrayList<>();
        try (DirectoryStream<Path> entries =
                Files.newDirectoryStream(directory, entry -> !skipped.contains(String.valueOf(entry.getFileName())))) {
            entries.forEach(found::add);
        }
        return found;
    }

    @Override
    public void close() {
        lock.close();
    }
}
