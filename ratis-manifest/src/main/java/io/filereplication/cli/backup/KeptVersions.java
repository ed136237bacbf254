package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.cli.session.Spool;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.proto.ControlProtocol.DeletedFileProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Receives the deleted and replaced versions that a node keeps, and passes them on one path at a time. Not thread-safe.
 */
final class KeptVersions implements ControlClient.Replies<IOException> {
    /**
     * An earlier version of a path.
     *
     * @param at when it lost the path
     * @param present the registered entry of the path, or null
     */
    record Version(FileEntry entry, Instant at, @Nullable FileEntry present) {}

    private final Spool.Sink<List<Version>> each;
    private final List<Version> ofPath = new ArrayList<>();

    /** {@code each} receives the versions of one path, the oldest first. There is at least one. */
    KeptVersions(Spool.Sink<List<Version>> each) {
        this.each = each;
    }

    @Override
    public void accept(ReplyProto reply) throws CommandFailure, IOException {
        for (DeletedFileProto file : reply.getDeleted().getFilesList()) {
            FileEntry entry = ManifestCodec.entry(file.getEntry());
            if (!ofPath.isEmpty() && !ofPath.get(0).entry().path().equals(entry.path())) {
                end();
            }
            ofPath.add(new Version(
                    entry,
                    Instant.ofEpochMilli(file.getAtMillis()),
                    file.hasPresent() ? ManifestCodec.entry(file.getPresent()) : null));
        }
    }

    /** Passes on the last path. */
    void end() throws CommandFailure, IOException {
        if (!ofPath.isEmpty()) {
            each.accept(List.copyOf(ofPath));
            ofPath.clear();
        }
    }
}
