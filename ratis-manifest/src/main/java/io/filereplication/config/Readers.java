package io.filereplication.config;

import io.filereplication.disk.ReadAccess;
import io.filereplication.log.Hints;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import org.apache.ratis.conf.Parameters;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The users who may read the published files. Everything else of a node, such as its secrets, deleted files and Raft
 * log, stays private.
 */
public enum Readers {
    OWNER(0700, 0077, ReadAccess.UMASK),
    GROUP(0750, 0007, ReadAccess.GROUP),
    EVERYONE(0755, 0, ReadAccess.EVERYONE);

    private static final Logger LOG = LoggerFactory.getLogger(Readers.class);
    private static final String MODE = "unix:mode";
    private static final int PERMISSIONS = 07777;

    /** The bits that the storage root needs. */
    private final int needed;
    /** The bits that would admit other users to the storage root. */
    private final int forbidden;

    private final ReadAccess access;

    Readers(int needed, int forbidden, ReadAccess access) {
        this.needed = needed;
        this.forbidden = forbidden;
        this.access = access;
    }

    /** Parses the setting. Returns null if it is not set. */
    static @Nullable Readers of(String text) {
        if (text.isBlank()) {
            return null;
        }
        try {
            return valueOf(SettingText.plain(text).toUpperCase(Locale.ROOT));
        } catch (IllegalArgumentException e) {
            throw new SettingException(NodeKeys.READERS + " is '" + text + "': write owner, group or everyone", e);
        }
    }

    /**
     * Admits these users to the storage root, and to the files of a node that is built with {@code parameters}. All
     * other bits of the root's mode stay, such as setgid and the mask of an ACL.
     *
     * @param privateFiles if one of them is below the root, the files keep the permissions of the umask
     */
    void admitTo(Path root, Parameters parameters, List<Path> privateFiles) throws IOException {
        Path exposed = this == OWNER ? null : firstBelow(root.toRealPath(), privateFiles);
        if (exposed == null) {
            parameters.put(ReadAccess.PARAMETER, access, ReadAccess.class);
        } else {
            LOG.warn(
                    "{} adds no permissions to the files, because the private {} is in the storage root {}: move it out",
                    NodeKeys.READERS,
                    exposed,
                    root);
        }
        int mode = (Integer) Files.getAttribute(root, MODE) & PERMISSIONS;
        int wanted = (mode | needed) & ~forbidden;
        if (wanted != mode) {
            Files.setAttribute(root, MODE, wanted);
        }
        for (Path above = root.toRealPath().getParent(); above != null && this != OWNER; above = above.getParent()) {
            Set<PosixFilePermission> permissions = Files.getPosixFilePermissions(above);
            if (!permissions.contains(PosixFilePermission.OTHERS_EXECUTE)
                    && (this == EVERYONE || !permissions.contains(PosixFilePermission.GROUP_EXECUTE))) {
                LOG.warn(
                        "other users may not reach {}, because {} has the mode {}: run {}, or set {} to another place",
                        root,
                        above,
                        PosixFilePermissions.toString(permissions),
                        Hints.command("chmod", this == GROUP ? "g+x" : "o+x", above.toString()),
                        NodeKeys.FILES);
            }
        }
    }

    private static @Nullable Path firstBelow(Path realRoot, List<Path> files) throws IOException {
        for (Path file : files) {
            if (Files.exists(file) && file.toRealPath().startsWith(realRoot)) {
                return file;
            }
        }
        return null;
    }
}
