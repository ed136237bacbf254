package io.filereplication.cli.session;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.session.proto.Spooled.RegisteredProto;
import io.filereplication.manifest.ManifestCodec;
import java.util.Map;

/**
 * A registered file, as one node knows it.
 *
 * @param isLacking true if the node should have the bytes, but does not
 */
public record Registered(FileEntry entry, boolean isLacking) {
    public static final Spool.Codec<Registered, RegisteredProto> CODEC = new Spool.Codec<>(
            RegisteredProto.parser(),
            file -> RegisteredProto.newBuilder()
                    .setEntry(ManifestCodec.message(file.entry))
                    .setIsLacking(file.isLacking)
                    .build(),
            message -> new Registered(ManifestCodec.entry(message.getEntry()), message.getIsLacking()),
            file -> heapBytes(file.entry));

    /** Estimates the heap that {@code entry} occupies. */
    public static long heapBytes(FileEntry entry) {
        long bytes = 240L + entry.path().utf8Length();
        for (Map.Entry<String, String> each : entry.attributes().asMap().entrySet()) {
            bytes += 200L + 2L * (each.getKey().length() + each.getValue().length());
        }
        return bytes;
    }

    public FilePath path() {
        return entry.path();
    }
}
