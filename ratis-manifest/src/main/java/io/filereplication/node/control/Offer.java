package io.filereplication.node.control;

import io.filereplication.node.control.proto.ControlProtocol.OfferProto;
import io.filereplication.write.SourceFile;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A file that a command offers to a node, so that the node reads the file itself. The node may find another file at the
 * same path, for example in a container. So the offer also says which file the command found.
 *
 * <pre>
 *   path      /home/ann/report.parquet
 *   identity  (dev=801,ino=1835023) 5000000 2026-11-22T08:15:30.123456789Z
 * </pre>
 *
 * <p>Always sending the bytes through the socket would copy them twice.
 */
public final class Offer {
    private Offer() {}

    /** Offers the file at {@code source}. The offer is empty if this process finds no regular file there. */
    public static OfferProto of(Path source) {
        try {
            Path path = source.toRealPath();
            String identity = SourceFile.stat(path).identity();
            if (!identity.isEmpty()) {
                return OfferProto.newBuilder()
                        .setPath(path.toString())
                        .setIdentity(identity)
                        .build();
            }
        } catch (IOException e) {
            // The command sends the bytes instead.
        }
        return OfferProto.getDefaultInstance();
    }

    /**
     * Opens the offered file on the node. Returns null if this process does not find the same file, or may not read the
     * file.
     *
     * <p>The node reads no file for a user who could not read the file anyway: {@link ControlSocket#isOwn} admits only
     * the node's own user and root. A root user in a container sees fewer files than the node, and cannot guess the
     * identity of the others.
     */
    public static @Nullable FileChannel open(OfferProto offer) {
        Path path = Path.of(offer.getPath());
        try {
            // Before the open, which would block at a pipe.
            if (offer.getIdentity().isEmpty()
                    || !SourceFile.stat(path).identity().equals(offer.getIdentity())) {
                return null;
            }
            return FileChannel.open(path, Set.of(StandardOpenOption.READ, LinkOption.NOFOLLOW_LINKS));
        } catch (IOException e) {
            // The command sends the bytes instead.
            return null;
        }
    }
}
