package io.filereplication.node.config;

import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Locale;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The users who may read the published files. Everything else of a node, such as its secrets, deleted files and Raft log, stays private. */
public enum Readers {
    OWNER("rwx------", 0),
    GROUP("rwxr-x---", 0040),
    EVERYONE("rwxr-xr-x", 0044);

    private static final Logger LOG = LoggerFactory.getLogger(Readers.class);
    private static final Path PROCESS = Path.of("/proc/self/status");
    private static final String UMASK = "Umask:";

    /** The mode of the storage root. */
    private final String mode;
    /** The bits that new files need. */
    private final int needed;

    Readers(String mode, int needed) {
        this.mode = mode;
        this.needed = needed;
    }

    /** Parses the setting. Returns null if it is not set. */
    static @Nullable Readers of(String text) throws CommandFailure {
        if (text.isBlank()) {
            return null;
        }
        try {
            return valueOf(SettingText.plain(text).toUpperCase(Locale.ROOT));
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(
                    ExitCode.USAGE, NodeKeys.READERS + " is '" + text + "': write owner, group or everyone", e);
        }
    }

    /** Sets the mode of the storage root, and checks that these users can read the files. Files get their modes from the umask. */
    public void admitTo(Path root) throws IOException, CommandFailure {
        int umask = umask();
        if ((umask & needed) != 0) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    NodeKeys.READERS + " is '" + this + "', but the umask " + String.format("%04o", umask)
                            + " hides new files from them: run 'umask 0022' first, or set UMask=0022 in the service manager");
        }
        Set<PosixFilePermission> wanted = PosixFilePermissions.fromString(mode);
        if (!Files.getPosixFilePermissions(root).equals(wanted)) {
            Files.setPosixFilePermissions(root, wanted);
        }
        for (Path above = root.toRealPath().getParent(); above != null && this != OWNER; above = above.getParent()) {
            Set<PosixFilePermission> permissions = Files.getPosixFilePermissions(above);
            if (!permissions.contains(PosixFilePermission.OTHERS_EXECUTE)
                    && (this == EVERYONE || !permissions.contains(PosixFilePermission.GROUP_EXECUTE))) {
                LOG.warn(
                        "other users may not reach {}, because {} has the mode {}: run 'chmod {}+x {}', or set {} to another place",
                        root,
                        above,
                        PosixFilePermissions.toString(permissions),
                        this == GROUP ? "g" : "o",
                        above,
                        NodeKeys.FILES);
            }
        }
    }

    /** Returns the process's umask, or 0 if the system does not report it. */
    private static int umask() throws IOException {
        if (!Files.exists(PROCESS)) {
            return 0;
        }
        return Files.readAllLines(PROCESS).stream()
                .filter(line -> line.startsWith(UMASK))
                .mapToInt(
                        line -> Integer.parseInt(line.substring(UMASK.length()).strip(), 8))
                .findFirst()
                .orElse(0);
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
