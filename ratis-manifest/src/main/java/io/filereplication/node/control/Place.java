package io.filereplication.node.control;

import io.filereplication.node.control.proto.ControlProtocol.PlaceProto;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;

/**
 * Identifies the place to which a path leads in this process. A node in a container, or with systemd's
 * {@code PrivateTmp}, may find another directory at the same path. A path that does not exist yet is identified by its
 * nearest ancestor that does.
 *
 * <pre>
 *   path      /tmp                     for /tmp/backups, which does not exist
 *   identity  (dev=801,ino=1835023)
 * </pre>
 */
public final class Place {
    private Place() {}

    public static PlaceProto of(Path path) {
        Path existing = path.toAbsolutePath();
        while (!Files.exists(existing) && existing.getParent() != null) {
            existing = existing.getParent();
        }
        return PlaceProto.newBuilder()
                .setPath(existing.toString())
                .setIdentity(identity(existing))
                .build();
    }

    /**
     * Returns true if this process finds the same directory or file as the process that has described {@code place}.
     */
    public static boolean isSameHere(PlaceProto place) {
        return identity(Path.of(place.getPath())).equals(place.getIdentity());
    }

    private static String identity(Path path) {
        try {
            return String.valueOf(
                    Files.readAttributes(path, BasicFileAttributes.class).fileKey());
        } catch (IOException e) {
            return "";
        }
    }
}
