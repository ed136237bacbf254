package io.filereplication.view;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;

/**
 * Finds the files of followed views that this process has open or mapped. A reader such as Lucene keeps them after its
 * lease, so deleting the view would not free their space.
 */
final class OpenInodes {
    private static final String IN_A_VIEW = "/" + PrivateViews.FOLLOWED;
    /** A line of {@code maps} has the addresses, permissions, offset, device, inode and path. */
    private static final int INODE_FIELD = 4;

    private OpenInodes() {}

    /** Returns their inodes, or none on a system without Linux's {@code /proc}. */
    static Set<Long> find() {
        Set<Long> inodes = new HashSet<>();
        try (DirectoryStream<Path> descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
            descriptors.forEach(descriptor -> add(descriptor, inodes));
            for (String mapping : Files.readAllLines(Path.of("/proc/self/maps"), StandardCharsets.ISO_8859_1)) {
                if (mapping.contains(IN_A_VIEW)) {
                    inodes.add(Long.parseUnsignedLong(mapping.split(" +", -1)[INODE_FIELD]));
                }
            }
        } catch (IOException e) {
            // Other systems do not list the open files.
        }
        return inodes;
    }

    private static void add(Path descriptor, Set<Long> inodes) {
        try {
            if (Files.readSymbolicLink(descriptor).toString().contains(IN_A_VIEW)) {
                inodes.add((Long) Files.getAttribute(descriptor, "unix:ino"));
            }
        } catch (IOException e) {
            // The file was closed meanwhile.
        }
    }
}
