package io.filereplication.operator;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Collections;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** The files and directories below one directory at one moment, in memory. Names are relative to that directory. */
record DiskImage(NavigableMap<String, Item> items) {
    static final DiskImage EMPTY = new DiskImage(Collections.emptyNavigableMap());

    private static final Item DIRECTORY = new Item(true, ByteBuffer.allocate(0), FileTime.fromMillis(0));
    private static final int MAX_READS = 200;

    record Item(boolean isDirectory, ByteBuffer bytes, FileTime modified) {}

    /** Reads a directory that nobody changes. */
    static DiskImage read(Path root) throws IOException {
        NavigableMap<String, Item> items = new TreeMap<>();
        try (Stream<Path> all = Files.walk(root)) {
            for (Path path : all.skip(1).toList()) {
                items.put(
                        root.relativize(path).toString(),
                        Files.isDirectory(path)
                                ? DIRECTORY
                                : new Item(
                                        false,
                                        ByteBuffer.wrap(Files.readAllBytes(path)),
                                        Files.getLastModifiedTime(path)));
            }
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
        return new DiskImage(items);
    }

    /**
     * Reads the directory of a running node until two reads are equal, so that the image is a state that a crash could
     * leave.
     *
     * @param links gets the same tree as hard links, which preserve the inodes. The journal recognizes a file by its
     *     inode
     */
    static Optional<DiskImage> readStable(Path root, Path links) throws IOException {
        for (int i = 0; i < MAX_READS; i++) {
            try {
                DiskImage image = read(root);
                image.link(root, links);
                if (image.equals(read(root))) {
                    return Optional.of(image);
                }
            } catch (NoSuchFileException e) {
                // The node has deleted or renamed a file meanwhile.
            }
        }
        return Optional.empty();
    }

    private void link(Path root, Path links) throws IOException {
        delete(links);
        Files.createDirectory(links);
        for (Map.Entry<String, Item> item : items.entrySet()) {
            if (item.getValue().isDirectory()) {
                Files.copy(root.resolve(item.getKey()), links.resolve(item.getKey()));
            } else {
                Files.createLink(links.resolve(item.getKey()), root.resolve(item.getKey()));
            }
        }
    }

    /** Makes the selected names below {@code root} as they are in this image. Unchanged files keep their inodes. */
    void restore(Path root, Predicate<String> selected) throws IOException {
        NavigableMap<String, Item> present = read(root).items();
        for (Map.Entry<String, Item> item : present.descendingMap().entrySet()) {
            if (selected.test(item.getKey()) && !item.getValue().equals(items.get(item.getKey()))) {
                Files.delete(root.resolve(item.getKey()));
            }
        }
        for (Map.Entry<String, Item> item : items.entrySet()) {
            if (selected.test(item.getKey()) && !item.getValue().equals(present.get(item.getKey()))) {
                write(root.resolve(item.getKey()), item.getValue());
            }
        }
    }

    @SuppressWarnings("ByteBufferBackingArray") // Each buffer wraps a complete array.
    private static void write(Path path, Item item) throws IOException {
        Files.createDirectories(item.isDirectory() ? path : path.getParent());
        if (!item.isDirectory()) {
            Files.write(path, item.bytes().array());
            Files.setLastModifiedTime(path, item.modified());
        }
    }

    /** Deletes a directory with everything in it, if it exists. */
    static void delete(Path root) throws IOException {
        if (Files.exists(root)) {
            try (Stream<Path> all = Files.walk(root)) {
                for (Path path : all.sorted(Collections.reverseOrder()).toList()) {
                    Files.delete(path);
                }
            }
        }
    }
}
