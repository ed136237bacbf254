package io.filereplication.manifest;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Sha256;
import io.filereplication.manifest.proto.ManifestProtocol.AttributeProto;
import io.filereplication.manifest.proto.ManifestProtocol.EntryProto;
import io.filereplication.manifest.proto.ManifestProtocol.PositionProto;
import io.filereplication.manifest.proto.ManifestProtocol.SessionProto;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.UnsafeByteOperations;

/**
 * Converts values of the manifest to protobuf messages and back. Internal: not for applications. A field out of range
 * throws an {@link IllegalArgumentException}.
 */
public final class ManifestCodec {
    private ManifestCodec() {}

    static PositionProto position(Lsn lsn) {
        return PositionProto.newBuilder()
                .setIndex(lsn.index())
                .setOrdinal(lsn.ordinal())
                .build();
    }

    static Lsn lsn(PositionProto position) {
        return new Lsn(position.getIndex(), position.getOrdinal());
    }

    static ByteString bytes(FilePath path) {
        return UnsafeByteOperations.unsafeWrap(path.toUtf8());
    }

    static ByteString bytes(Sha256 digest) {
        return UnsafeByteOperations.unsafeWrap(digest.toBytes());
    }

    static FilePath path(ByteString utf8) {
        return FilePath.ofUtf8(utf8.toByteArray());
    }

    static Sha256 digest(ByteString bytes) {
        return Sha256.of(bytes.toByteArray());
    }

    static Attributes attributes(List<AttributeProto> messages) {
        if (messages.isEmpty()) {
            return Attributes.NONE;
        }
        SortedMap<String, String> map = new TreeMap<>();
        for (AttributeProto message : messages) {
            if (map.put(message.getKey(), message.getValue()) != null) {
                throw new IllegalArgumentException("An attribute is named twice");
            }
        }
        return Attributes.of(map);
    }

    static List<AttributeProto> messages(Attributes attributes) {
        List<AttributeProto> messages = new ArrayList<>(attributes.asMap().size());
        for (Map.Entry<String, String> attribute : attributes.asMap().entrySet()) {
            messages.add(AttributeProto.newBuilder()
                    .setKey(attribute.getKey())
                    .setValue(attribute.getValue())
                    .build());
        }
        return messages;
    }

    /** Converts an entry to the message that snapshots and responses contain. */
    public static EntryProto message(FileEntry entry) {
        return EntryProto.newBuilder()
                .setPath(bytes(entry.path()))
                .setSha256(bytes(entry.sha256()))
                .setSizeBytes(entry.sizeBytes())
                .setOrigin(entry.originNodeId().value())
                .setCreatedAtMillis(entry.createdAt().toEpochMilli())
                .addAllAttributes(messages(entry.attributes()))
                .setContentLsn(position(entry.contentLsn()))
                .setLsn(position(entry.lsn()))
                .build();
    }

    /** Converts a message to an entry. */
    public static FileEntry entry(EntryProto message) {
        return entry(message, new Origins());
    }

    /** Converts messages to entries, and checks each origin only once. */
    public static List<FileEntry> entries(List<EntryProto> messages) {
        Origins origins = new Origins();
        return messages.stream().map(message -> entry(message, origins)).toList();
    }

    static FileEntry entry(EntryProto message, Origins origins) {
        return new FileEntry(
                path(message.getPath()),
                digest(message.getSha256()),
                message.getSizeBytes(),
                origins.intern(message.getOrigin()),
                Instant.ofEpochMilli(message.getCreatedAtMillis()),
                attributes(message.getAttributesList()),
                lsn(message.getContentLsn()),
                lsn(message.getLsn()));
    }

    static SessionProto message(Session session) {
        return SessionProto.newBuilder()
                .setNode(session.node().value())
                .setProcessHigh(session.process().getMostSignificantBits())
                .setProcessLow(session.process().getLeastSignificantBits())
                .setEpoch(session.epoch())
                .setSequence(session.sequence())
                .setOutcomes(session.outcomes())
                .setLastIndex(session.lastIndex())
                .setFormat(session.format())
                .build();
    }

    static Session session(SessionProto message, Origins origins) {
        return new Session(
                origins.intern(message.getNode()),
                new UUID(message.getProcessHigh(), message.getProcessLow()),
                message.getEpoch(),
                message.getSequence(),
                message.getOutcomes(),
                message.getLastIndex(),
                message.getFormat());
    }
}
