package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.session.Spool;
import java.time.Duration;
import java.time.Instant;
import org.apache.ratis.thirdparty.com.google.protobuf.ListValue;
import org.apache.ratis.thirdparty.com.google.protobuf.util.Values;

/**
 * The period in which a version of a file had its path. Neither the trash nor a backup records why a file was removed,
 * so {@link #mayHaveReplaced} infers a compaction from these periods.
 *
 * @param logIndex an index at which the version was registered
 * @param createdMillis by the writer's clock
 * @param removedMillis by the node's clock; {@link Long#MAX_VALUE} if the version is still registered
 */
record FileLife(FilePath path, long sizeBytes, long logIndex, long createdMillis, long removedMillis) {
    static final Spool.Codec<FileLife, ListValue> CODEC =
            new Spool.Codec<>(ListValue.parser(), FileLife::message, FileLife::of, FileLife::heapBytes);

    /** A merged file is created before its inputs are removed, because it must reach a quorum. Clocks differ too. */
    private static final Duration CREATION_LEAD = Duration.ofMinutes(5);

    static FileLife registered(FileEntry entry) {
        return of(entry, entry.contentLsn().index(), Long.MAX_VALUE);
    }

    static FileLife kept(KeptVersions.Version version) {
        return registered(version.entry()).removedAt(version.at());
    }

    /** The time of the removal is unknown, so any file after the backup's log index may have replaced this one. */
    static FileLife inBackup(FileEntry entry, long backupIndex) {
        return of(entry, backupIndex, Long.MIN_VALUE);
    }

    private static FileLife of(FileEntry entry, long logIndex, long removedMillis) {
        return new FileLife(
                entry.path(), entry.sizeBytes(), logIndex, entry.createdAt().toEpochMilli(), removedMillis);
    }

    static FileLife of(ListValue message) {
        return new FileLife(
                FilePath.of(message.getValues(0).getStringValue()),
                (long) message.getValues(1).getNumberValue(),
                (long) message.getValues(2).getNumberValue(),
                (long) message.getValues(3).getNumberValue(),
                (long) message.getValues(4).getNumberValue());
    }

    /**
     * Returns true if this file is newer than {@code input}, has outlived it, and was created just before its removal
     * or later. A later file counts because a merged file can be merged again.
     */
    boolean mayHaveReplaced(FileLife input) {
        return sizeBytes > 0
                && logIndex > input.logIndex
                && removedMillis > input.removedMillis
                && createdMillis + CREATION_LEAD.toMillis() >= input.removedMillis;
    }

    private FileLife removedAt(Instant time) {
        return new FileLife(path, sizeBytes, logIndex, createdMillis, time.toEpochMilli());
    }

    boolean isRegistered() {
        return removedMillis == Long.MAX_VALUE;
    }

    String directory() {
        return DirectoryLister.of(path.value());
    }

    long heapBytes() {
        return 150L + path.utf8Length();
    }

    ListValue message() {
        return ListValue.newBuilder()
                .addValues(Values.of(path.value()))
                .addValues(Values.of((double) sizeBytes))
                .addValues(Values.of((double) logIndex))
                .addValues(Values.of((double) createdMillis))
                .addValues(Values.of((double) removedMillis))
                .build();
    }
}
