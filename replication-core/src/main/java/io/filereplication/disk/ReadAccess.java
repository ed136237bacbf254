package io.filereplication.disk;

import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Map;

/**
 * The read permissions that published files and their directories get in addition to those of the umask. Permissions
 * are only added, so setgid bits and ACLs stay.
 */
public enum ReadAccess {
    /** Adds nothing. */
    UMASK,
    /** The group of the storage root. */
    GROUP,
    EVERYONE;

    /** The key of this value in the parameters of a server. */
    public static final String PARAMETER = ReadAccess.class.getName();

    private static final int TYPE = 0170000;
    private static final int DIRECTORY = 0040000;
    private static final int FILE = 0100000;
    private static final int PERMISSIONS = 07777;

    /** Lets the readers read a file or a directory below {@code root}. Ignores links and devices. */
    void grant(Path path, Path root) throws IOException {
        if (this == UMASK) {
            return;
        }
        Map<String, Object> seen = Files.readAttributes(path, "unix:mode,gid", LinkOption.NOFOLLOW_LINKS);
        int mode = (Integer) seen.getOrDefault("mode", 0);
        int type = mode & TYPE;
        int ofAll = type == DIRECTORY ? 0055 : 0044;
        if ((type != DIRECTORY && type != FILE) || (mode & ofAll) == ofAll) {
            return;
        }
        // If the file cannot get the root's group, the root's mode keeps other users out.
        int needed = this == GROUP && takesGroupOf(root, path, seen) ? ofAll & 0070 : ofAll;
        if ((mode & needed) != needed) {
            Files.setAttribute(path, "unix:mode", (mode & PERMISSIONS) | needed, LinkOption.NOFOLLOW_LINKS);
        }
    }

    /** See {@link Disk#copyRootAccess}. The owner keeps full access, and an inherited setgid bit stays. */
    static void copy(Path root, Path directory) throws IOException {
        Map<String, Object> seen = Files.readAttributes(directory, "unix:mode,gid", LinkOption.NOFOLLOW_LINKS);
        int mode = (Integer) Files.getAttribute(root, "unix:mode");
        // If the directory cannot get the root's group, its own group gets only the access of all users.
        int group = takesGroupOf(root, directory, seen) ? mode & 0070 : (mode & 0007) << 3;
        int own = (Integer) seen.getOrDefault("mode", 0) & PERMISSIONS & ~0077;
        Files.setAttribute(directory, "unix:mode", own | group | (mode & 0007), LinkOption.NOFOLLOW_LINKS);
    }

    /**
     * Returns false if the file's group differs from the root's, and this process is not a member of the root's group.
     */
    private static boolean takesGroupOf(Path root, Path path, Map<String, Object> seen) throws IOException {
        Object group = Files.getAttribute(root, "unix:gid");
        try {
            if (!group.equals(seen.get("gid"))) {
                Files.setAttribute(path, "unix:gid", group, LinkOption.NOFOLLOW_LINKS);
            }
            return true;
        } catch (FileSystemException e) {
            return false;
        }
    }
}
