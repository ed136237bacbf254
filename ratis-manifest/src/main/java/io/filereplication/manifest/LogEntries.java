package io.filereplication.manifest;

import io.filereplication.Internal;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.manifest.proto.ManifestProtocol.AttributeProto;
import io.filereplication.manifest.proto.ManifestProtocol.ChangeProto;
import io.filereplication.manifest.proto.ManifestProtocol.ChangesProto;
import io.filereplication.manifest.proto.ManifestProtocol.DeleteProto;
import io.filereplication.manifest.proto.ManifestProtocol.ExpectedProto;
import io.filereplication.manifest.proto.ManifestProtocol.LogEntryProto;
import io.filereplication.manifest.proto.ManifestProtocol.OpenProto;
import io.filereplication.manifest.proto.ManifestProtocol.PutProto;
import io.filereplication.manifest.proto.ManifestProtocol.ReplyProto;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedOutputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.apache.ratis.thirdparty.com.google.protobuf.Message;
import org.jspecify.annotations.Nullable;

/**
 * The encoding of the manifest's log entries. A state machine that contains a manifest recognizes them with
 * {@link #isEntry}.
 *
 * <p>Old and new builds write into the same log. So each entry has the lowest format that can carry its content:
 *
 * <pre>
 *   Open(n1, understands 2)             format 1: older builds apply it, and learn what n1 understands
 *   Changes([put a])                    format 1
 *   Changes([], enables format 2)       format 1; a build that does not know format 2 stops before it
 *   Changes([put b, which renews])      format 2; only after the entry above
 * </pre>
 */
public final class LogEntries {
    /**
     * The id of no history: in the header of a snapshot that was taken before the first session. No process may have
     * it.
     */
    static final UUID NO_HISTORY = new UUID(0, 0);

    /**
     * The newest format that this build understands. It writes this format only when {@link Manifest#enabledFormat}
     * allows it.
     */
    public static final int FORMAT = 2;

    /** The format that every build understands. */
    private static final int FIRST_FORMAT = 1;

    /** The first format in which a put can {@linkplain Change.Put#renews renew} its file. */
    private static final int RENEWAL_FORMAT = 2;

    private static final int MAGIC = 0x4d524601;
    /** The first bytes of every entry: the tag of the field {@code magic} and its value. */
    private static final ByteString BEGINNING =
            LogEntryProto.newBuilder().setMagic(MAGIC).build().toByteString();

    private LogEntries() {}

    /** Returns true if {@code bytes} begin like a log entry of a manifest. */
    public static boolean isEntry(ByteString bytes) {
        return bytes.startsWith(BEGINNING);
    }

    /**
     * Encodes the entry that opens a session of {@code process} on {@code node}. {@code replacedEpoch} is the
     * {@link Session#epoch()} of the session that it replaces.
     */
    @Internal
    public static ByteString open(NodeId node, UUID process, long replacedEpoch) {
        return open(node, process, replacedEpoch, FORMAT);
    }

    static ByteString open(NodeId node, UUID process, long replacedEpoch, int format) {
        return entry(node, FIRST_FORMAT)
                .setOpen(OpenProto.newBuilder()
                        .setProcessHigh(process.getMostSignificantBits())
                        .setProcessLow(process.getLeastSignificantBits())
                        .setReplacedEpoch(replacedEpoch)
                        .setFormat(format))
                .build()
                .toByteString();
    }

    /**
     * Encodes the entry of a session with the number {@code sequence}.
     *
     * @param endsRound the round to end, or 0
     * @param enablesFormat the log format to enable, or 0
     */
    @Internal
    public static ByteString changes(
            NodeId node, long epoch, long sequence, List<Encoded> changes, long endsRound, int enablesFormat) {
        ChangesProto.Builder entry = ChangesProto.newBuilder()
                .setEpoch(epoch)
                .setSequence(sequence)
                .setEndsRound(endsRound)
                .setEnablesFormat(enablesFormat);
        int format = FIRST_FORMAT;
        for (Encoded change : changes) {
            entry.addChanges(change.message);
            format = Math.max(format, change.format);
        }
        return entry(node, format).setChanges(entry).build().toByteString();
    }

    private static LogEntryProto.Builder entry(NodeId node, int format) {
        return LogEntryProto.newBuilder().setMagic(MAGIC).setFormat(format).setNode(node.value());
    }

    /** A change, encoded for a log entry. */
    @Internal
    public static final class Encoded {
        private final ChangeProto message;
        private final int format;

        private Encoded(ChangeProto message, int format) {
            this.message = message;
            this.format = format;
        }

        /** The lowest log format that can carry the change. */
        public int format() {
            return format;
        }

        /** Returns the change without its renewals if {@code enabledFormat} has none, because a put works without. */
        public Encoded within(int enabledFormat) {
            if (format != RENEWAL_FORMAT || enabledFormat >= RENEWAL_FORMAT) {
                return this;
            }
            ChangeProto.Builder plain = message.toBuilder();
            plain.getPutsBuilderList().forEach(PutProto.Builder::clearRenews);
            return new Encoded(plain.build(), FIRST_FORMAT);
        }

        /** The maximum number of bytes that the change takes in a log entry. */
        public int bytes() {
            return message.getSerializedSize() + 8;
        }
    }

    /** Encodes {@code change}. The result can be sent several times. */
    @Internal
    public static Encoded encode(Change change) {
        ChangeProto.Builder message =
                ChangeProto.newBuilder().setRound(change.round()).setApplication(change.application());
        change.deletes().forEach(delete -> message.addDeletes(message(delete)));
        change.puts().forEach(put -> message.addPuts(message(put)));
        change.fences().forEach(fence -> message.addPuts(message(fence)));
        int format = change.puts().stream().anyMatch(Change.Put::renews) ? RENEWAL_FORMAT : FIRST_FORMAT;
        return new Encoded(message.build(), format);
    }

    /** The number of bytes that {@code put} adds to an encoded change. */
    @Internal
    public static int bytes(Change.Put put) {
        return CodedOutputStream.computeMessageSize(
                ChangeProto.PUTS_FIELD_NUMBER, message(put).build());
    }

    /** The number of bytes that {@code delete} adds to an encoded change. */
    @Internal
    public static int bytes(Change.Delete delete) {
        return CodedOutputStream.computeMessageSize(
                ChangeProto.DELETES_FIELD_NUMBER, message(delete).build());
    }

    private static DeleteProto.Builder message(Change.Delete delete) {
        DeleteProto.Builder message = DeleteProto.newBuilder().setPath(ManifestCodec.bytes(delete.path()));
        Change.Expected expected = delete.expected();
        return expected == null ? message : message.setExpected(message(expected));
    }

    private static PutProto.Builder message(Change.Put put) {
        PutProto.Builder message = PutProto.newBuilder()
                .setPath(ManifestCodec.bytes(put.path()))
                .setSha256(ManifestCodec.bytes(put.sha256()))
                .setSizeBytes(put.sizeBytes())
                .setCreatedAtMillis(put.createdAt().toEpochMilli())
                .setRenews(put.renews());
        if (!put.attributes().isEmpty()) {
            message.addAllAttributes(ManifestCodec.messages(put.attributes()));
        }
        Change.Expected expected = put.expected();
        return expected == null ? message : message.setExpected(message(expected));
    }

    private static ExpectedProto message(Change.Expected expected) {
        Lsn version = expected.version();
        ExpectedProto.Builder message = ExpectedProto.newBuilder();
        return (version == null ? message : message.setVersion(ManifestCodec.position(version))).build();
    }

    /** Throws {@link IllegalArgumentException} if a field is invalid. */
    static Change.Put put(PutProto message) {
        return new Change.Put(
                ManifestCodec.path(message.getPath()),
                ManifestCodec.digest(message.getSha256()),
                message.getSizeBytes(),
                Instant.ofEpochMilli(message.getCreatedAtMillis()),
                ManifestCodec.attributes(message.getAttributesList()),
                message.hasExpected() ? expected(message.getExpected()) : null,
                message.getRenews());
    }

    /** Throws {@link IllegalArgumentException} if a field is invalid. */
    static Change.Delete delete(DeleteProto message) {
        return new Change.Delete(
                ManifestCodec.path(message.getPath()), message.hasExpected() ? expected(message.getExpected()) : null);
    }

    private static Change.Expected expected(ExpectedProto message) {
        return message.hasVersion()
                ? Change.Expected.version(ManifestCodec.lsn(message.getVersion()))
                : Change.Expected.ABSENT;
    }

    /** Returns the entry, or null if {@code bytes} are not a log entry of a manifest. */
    static @Nullable LogEntryProto parse(ByteString bytes) {
        try {
            return isEntry(bytes) ? LogEntryProto.parseFrom(bytes) : null;
        } catch (InvalidProtocolBufferException e) {
            return null;
        }
    }

    /**
     * Returns the history that begins with this entry if it is the first that opens a session. Otherwise returns null.
     */
    static @Nullable UUID beginning(ByteString bytes) {
        LogEntryProto entry = parse(bytes);
        if (entry == null || !entry.hasOpen() || entry.getOpen().getReplacedEpoch() != Session.NONE) {
            return null;
        }
        UUID process = process(entry.getOpen());
        return process.equals(NO_HISTORY) ? null : process;
    }

    static UUID process(OpenProto open) {
        return new UUID(open.getProcessHigh(), open.getProcessLow());
    }

    /**
     * Returns the format that a build must know to understand {@code entry}. If the entry has a field that this build
     * does not know, the result is greater than {@code supported}, whatever the entry says.
     */
    static int neededFormat(LogEntryProto entry, int supported) {
        int named = Math.max(entry.getFormat(), entry.getChanges().getEnablesFormat());
        return named <= supported && hasUnknownFields(entry) ? supported + 1 : named;
    }

    /** Returns true if a single change in {@code entry} has more than one path. */
    static boolean hasSeveralPaths(LogEntryProto entry) {
        return entry.getChanges().getChangesList().stream()
                .anyMatch(change -> change.getPutsCount() + change.getDeletesCount() > 1);
    }

    private static boolean hasUnknownFields(LogEntryProto entry) {
        if (unknown(entry) || unknown(entry.getOpen()) || unknown(entry.getChanges())) {
            return true;
        }
        for (ChangeProto change : entry.getChanges().getChangesList()) {
            if (unknown(change) || hasUnknownFields(change)) {
                return true;
            }
        }
        return false;
    }

    private static boolean hasUnknownFields(ChangeProto change) {
        for (PutProto put : change.getPutsList()) {
            if (unknown(put) || unknown(put.getExpected())) {
                return true;
            }
            for (AttributeProto attribute : put.getAttributesList()) {
                if (unknown(attribute)) {
                    return true;
                }
            }
        }
        for (DeleteProto delete : change.getDeletesList()) {
            if (unknown(delete) || unknown(delete.getExpected())) {
                return true;
            }
        }
        return false;
    }

    private static boolean unknown(ExpectedProto expected) {
        return unknown((Message) expected) || unknown(expected.getVersion());
    }

    /**
     * Returns true if {@code message} itself has a field that this build does not know. Does not check nested messages.
     */
    static boolean unknown(Message message) {
        return !message.getUnknownFields().asMap().isEmpty();
    }

    /** Encodes the reply to an entry: the node's current session, if it has one. */
    static ByteString reply(@Nullable Session session) {
        ReplyProto.Builder reply = ReplyProto.newBuilder();
        if (session != null) {
            reply.setProcessHigh(session.process().getMostSignificantBits())
                    .setProcessLow(session.process().getLeastSignificantBits())
                    .setEpoch(session.epoch());
        }
        return reply.build().toByteString();
    }

    /** The process and the epoch of the session in a reply. */
    @Internal
    public record Reply(UUID process, long epoch) {}

    /** Decodes the reply to an entry. Throws {@link IllegalArgumentException} if {@code reply} is not such a reply. */
    @Internal
    public static Reply decodeReply(ByteString reply) {
        try {
            ReplyProto message = ReplyProto.parseFrom(reply);
            return new Reply(new UUID(message.getProcessHigh(), message.getProcessLow()), message.getEpoch());
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException("Not a reply of a manifest: " + reply.size() + " bytes", e);
        }
    }
}
