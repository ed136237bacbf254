package io.filereplication.cli.cache;

import io.filereplication.FilePath;
import io.filereplication.cli.change.ChangeStep;
import io.filereplication.cli.session.Spool;
import io.filereplication.cli.session.proto.Spooled.LocalFileProto;

/** A local file as a command has found it, with its path in the cluster. */
public record StampedFile(FilePath path, Stamp stamp) {
    public static final Spool.Codec<StampedFile, LocalFileProto> CODEC = new Spool.Codec<>(
            LocalFileProto.parser(),
            file -> file.message().build(),
            StampedFile::of,
            file -> 130L + file.path.utf8Length());

    public LocalFileProto.Builder message() {
        return LocalFileProto.newBuilder()
                .setPath(ChangeStep.bytes(path))
                .setType(stamp.type())
                .setDevice(stamp.device())
                .setInode(stamp.inode())
                .setSizeBytes(stamp.sizeBytes())
                .setModifiedNanos(stamp.modifiedNanos())
                .setChangedNanos(stamp.changedNanos());
    }

    public static StampedFile of(LocalFileProto file) {
        Stamp stamp = new Stamp(
                file.getType(),
                file.getDevice(),
                file.getInode(),
                file.getSizeBytes(),
                file.getModifiedNanos(),
                file.getChangedNanos());
        return new StampedFile(ChangeStep.path(file.getPath()), stamp);
    }
}
