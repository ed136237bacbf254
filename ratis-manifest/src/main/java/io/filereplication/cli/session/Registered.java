package io.filereplication.cli.session;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.manifest.proto.ManifestProtocol.EntryProto;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;

/**
 * A registered file, as one node knows it.
 *
 * @param isLacking true if the node should have the bytes, but does not
 */
public record Registered(FileEntry entry, boolean isLacking) {
    public static final Spool.Codec<Registered> CODEC = new Spool.Codec<>() {
        @Override
        public void write(Registered file, DataOutput out) throws IOException {
            Spool.writeBytes(ManifestCodec.message(file.entry).toByteArray(), out);
            out.writeBoolean(file.isLacking);
        }

        @Override
        public Registered read(DataInput in) throws IOException {
            return new Registered(ManifestCodec.entry(EntryProto.parseFrom(Spool.readBytes(in))), in.readBoolean());
        }

        @Override
        public long heapBytes(Registered file) {
            long bytes = 240L + file.entry.path().utf8Length();
            return file.entry.attributes().isEmpty()
                    ? bytes
                    : bytes
                            + file.entry.attributes().asMap().entrySet().stream()
                                    .mapToLong(each -> 200L
                                            + 2L
                                                    * (each.getKey().length()
                                                            + each.getValue().length()))
                                    .sum();
        }
    };

    public FilePath path() {
        return entry.path();
    }
}
