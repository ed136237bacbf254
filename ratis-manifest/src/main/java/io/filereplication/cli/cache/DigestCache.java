package io.filereplication.cli.cache;

import static io.filereplication.disk.RecordCodec.crc;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cli.change.ChangeStep;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.Spool;
import io.filereplication.cli.session.proto.Spooled.LearnedProto;
import io.filereplication.log.Reasons;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Remembers the SHA-256 of each local file between commands, for as long as the file keeps its {@link Stamp}. There is
 * one cache file for each pair of local directory and prefix. A missing, damaged or foreign cache file costs only time.
 * Not thread-safe.
 *
 * <pre>
 *   bytes  5  "FRDC" and the version, 1. Then one record for each file, in path order, big-endian:
 *          2  the length of the path
 *             the path in the cluster, in UTF-8
 *         40  device, inode, size, mtime and ctime; times in nanoseconds
 *         32  the SHA-256
 *          4  the CRC32C of the record
 * </pre>
 *
 * <p>Two writes within one tick of the file system's clock leave the same stamp. So a file is remembered only if its
 * ctime was older than a tick when the command began, and if its stamp after the hashing is still the one that the
 * command found.
 *
 * <p>The command keeps the digests, because the node may run in a container or as another user. Size and mtime alone
 * prove nothing, because builds and archives set the mtime.
 */
public final class DigestCache implements AutoCloseable {
    private static final byte[] MAGIC = "FRDC\u0001".getBytes(StandardCharsets.US_ASCII);
    private static final int STAMP_BYTES = 5 * Long.BYTES;
    private static final int FIXED_BYTES = Short.BYTES + STAMP_BYTES + Sha256.BYTES + Integer.BYTES;
    private static final int BUFFER_BYTES = 64 << 10;

    /** Longer than a tick of the kernel's clock, which is at most 10 ms. */
    static final Duration FINE_TICK = Duration.ofMillis(50);
    /** For file systems that store whole seconds. */
    private static final Duration COARSE_TICK = Duration.ofSeconds(2);
    /**
     * File systems whose ctime changes with every write. FAT, SMB and most of FUSE have no such time, and images have a
     * fixed one.
     */
    private static final Set<String> WITH_CTIME = Set.of(
            "apfs",
            "bcachefs",
            "btrfs",
            "ceph",
            "ext2",
            "ext3",
            "ext4",
            "f2fs",
            "gpfs",
            "lustre",
            "nfs",
            "nfs4",
            "overlay",
            "tmpfs",
            "ufs",
            "xfs",
            "zfs");

    private static final Duration MAX_UNUSED = Duration.ofDays(60);
    private static final String NAMES = "*.{digests,writing}";

    private final Path root;
    private final String prefix;
    private final Instant begun;
    private final @Nullable Path file;
    private final Spool<Learned> learned = Spool.sorted(Learned.CODEC, (a, b) -> a.path.compareTo(b.path));
    private final Map<Long, Boolean> hasCtimeByDevice = new HashMap<>();
    private final Records known;

    /** Lists the files that a command has found, in path order. */
    @FunctionalInterface
    public interface Found {
        Spool.Cursor<StampedFile> read() throws IOException;
    }

    /** Decides about the records of the files that a command has not found. */
    public enum Others {
        /** The command has seen only a part of the directory. */
        KEEP,
        FORGET
    }

    private record Learned(FilePath path, Sha256 sha256) {
        static final Spool.Codec<Learned, LearnedProto> CODEC = new Spool.Codec<>(
                LearnedProto.parser(),
                item -> LearnedProto.newBuilder()
                        .setPath(ChangeStep.bytes(item.path))
                        .setSha256(ByteString.copyFrom(item.sha256.toBytes()))
                        .build(),
                message -> new Learned(
                        ChangeStep.path(message.getPath()),
                        Sha256.of(message.getSha256().toByteArray())),
                item -> 120L + item.path.utf8Length());
    }

    /**
     * @param directory of all cache files; null to remember nothing
     * @param root the real path of the local directory
     * @param prefix the path of {@code root} in the cluster: empty, or with a slash at its end
     * @param begun a time before the first stamp was taken
     */
    public DigestCache(@Nullable Path directory, Path root, String prefix, Instant begun) {
        this.root = root;
        this.prefix = prefix;
        this.begun = begun;
        // Two trees with the same name would only replace each other's cache.
        String name = "%08x%08x.digests".formatted(root.toString().hashCode(), prefix.hashCode());
        this.file = directory == null ? null : directory.resolve(name);
        this.known = new Records(open());
    }

    /** Returns the content of the cache file, or nothing if another user could have written it. */
    private InputStream open() {
        if (file == null) {
            return InputStream.nullInputStream();
        }
        try {
            PosixFileAttributes found =
                    Files.readAttributes(file, PosixFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
            // Java cannot tell the id of this user, but a new file has it.
            Path own = create(file);
            try {
                if (found.isRegularFile()
                        && found.owner().equals(Files.getOwner(own))
                        && !found.permissions().contains(PosixFilePermission.GROUP_WRITE)
                        && !found.permissions().contains(PosixFilePermission.OTHERS_WRITE)) {
                    Files.setLastModifiedTime(file, FileTime.from(begun));
                    return Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS);
                }
            } finally {
                Files.delete(own);
            }
        } catch (IOException e) {
            // The files are hashed instead.
        }
        return InputStream.nullInputStream();
    }

    private static Path create(Path beside) throws IOException {
        return Files.createFile(
                beside.resolveSibling(beside.getFileName() + "." + System.nanoTime() + ".writing"),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
    }

    public boolean isOn() {
        return file != null;
    }

    /** Returns the digest of {@code source} if it is known. Call this in path order. */
    public @Nullable Sha256 find(StampedFile source) throws IOException {
        return known.find(source, null);
    }

    /** Notes that the file of {@code path} had this digest when it was read, at some time after its stamp was taken. */
    public void learn(FilePath path, Sha256 sha256) throws IOException {
        if (isOn()) {
            learned.add(new Learned(path, sha256));
        }
    }

    /** Replaces the cache file if anything was learned. A failure is only reported to the user. */
    public void save(Found found, Others others, Streams streams) {
        if (file == null || learned.size() == 0) {
            return;
        }
        try {
            replace(file, found.read(), others);
        } catch (IOException e) {
            streams.notice("The next command will read the files again, because the cache cannot be written ("
                    + Reasons.of(e) + "): name another directory with --cache");
        }
    }

    private void replace(Path file, Spool.Cursor<StampedFile> sources, Others others) throws IOException {
        Path directory = file.resolveSibling("");
        if (!Files.isDirectory(directory)) {
            Files.createDirectories(
                    directory, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        }
        Path writing = create(file);
        try {
            try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(writing), BUFFER_BYTES);
                    Records old = new Records(open())) {
                write(sources, others, old, out);
            }
            // No fsync: the checksums reveal a torn file.
            Files.move(writing, file, StandardCopyOption.ATOMIC_MOVE);
        } finally {
            Files.deleteIfExists(writing);
        }
        deleteUnused(directory);
    }

    private void write(Spool.Cursor<StampedFile> sources, Others others, Records old, OutputStream out)
            throws IOException {
        out.write(MAGIC);
        OutputStream unlisted = others == Others.KEEP ? out : null;
        Spool.Cursor<Learned> digests = learned.read();
        Learned next = digests.next();
        for (StampedFile source = sources.next(); source != null; source = sources.next()) {
            Sha256 sha256 = old.find(source, unlisted);
            for (; next != null && next.path.compareTo(source.path()) <= 0; next = digests.next()) {
                if (next.path.equals(source.path()) && mayRemember(source)) {
                    sha256 = next.sha256;
                }
            }
            if (sha256 != null) {
                out.write(record(source, sha256));
            }
        }
        while (unlisted != null && old.hasRecord()) {
            old.pass(unlisted);
        }
    }

    private boolean mayRemember(StampedFile source) {
        Path place = root.resolve(source.path().value().substring(prefix.length()));
        long changed = source.stamp().changedNanos();
        Duration tick = changed % TimeUnit.SECONDS.toNanos(1) == 0 ? COARSE_TICK : FINE_TICK;
        return source.stamp().isFile()
                && Instant.EPOCH.plusNanos(changed).plus(tick).isBefore(begun)
                && source.stamp().isStillThatOf(place)
                && hasCtimeByDevice.computeIfAbsent(source.stamp().device(), _ -> hasCtime(place));
    }

    static boolean hasCtime(Path file) {
        try {
            return WITH_CTIME.contains(Files.getFileStore(file).type());
        } catch (IOException e) {
            return false;
        }
    }

    private static byte[] record(StampedFile source, Sha256 sha256) {
        Stamp stamp = source.stamp();
        ByteBuffer record = ByteBuffer.allocate(FIXED_BYTES + source.path().utf8Length())
                .putShort((short) source.path().utf8Length())
                .put(source.path().toUtf8())
                .putLong(stamp.device())
                .putLong(stamp.inode())
                .putLong(stamp.sizeBytes())
                .putLong(stamp.modifiedNanos())
                .putLong(stamp.changedNanos());
        sha256.write(record);
        return record.putInt(crc(record.slice(0, record.position()))).array();
    }

    private void deleteUnused(Path directory) throws IOException {
        try (DirectoryStream<Path> all = Files.newDirectoryStream(directory, NAMES)) {
            for (Path each : all) {
                long usedMillis = each.toFile().lastModified();
                if (each.getFileName().toString().matches("\\p{XDigit}{16}\\.digests.*")
                        && usedMillis < begun.minus(MAX_UNUSED).toEpochMilli()) {
                    Files.deleteIfExists(each);
                }
            }
        }
    }

    @Override
    public void close() throws IOException {
        try (learned) {
            known.close();
        }
    }

    /** Reads a cache file once, from its beginning. The first damaged record ends the file. */
    private static final class Records implements AutoCloseable {
        private final InputStream in;
        private final byte[] bytes = new byte[BUFFER_BYTES];
        private final ByteBuffer buffer = ByteBuffer.wrap(bytes).limit(0);
        private final byte[] wanted = new byte[FilePath.MAX_BYTES];
        /** The length of the path of the record at the buffer's position, or 0 at the end. */
        private int pathBytes;

        Records(InputStream in) {
            this.in = in;
            if (fill(MAGIC.length) && Arrays.equals(bytes, 0, MAGIC.length, MAGIC, 0, MAGIC.length)) {
                buffer.position(MAGIC.length);
                check();
            }
        }

        boolean hasRecord() {
            return pathBytes > 0;
        }

        /**
         * Returns the digest of {@code source} if its record has its stamp. Copies the records before it to
         * {@code passed}.
         */
        @Nullable
        Sha256 find(StampedFile source, @Nullable OutputStream passed) throws IOException {
            int length = source.path().copyUtf8To(wanted);
            while (hasRecord()) {
                int path = buffer.position() + Short.BYTES;
                int order = Arrays.compareUnsigned(bytes, path, path + pathBytes, wanted, 0, length);
                if (order > 0) {
                    return null;
                }
                if (order == 0) {
                    Sha256 sha256 =
                            digestIf(source.stamp(), buffer.slice(path + pathBytes, STAMP_BYTES + Sha256.BYTES));
                    pass(null);
                    return sha256;
                }
                pass(passed);
            }
            return null;
        }

        private static @Nullable Sha256 digestIf(Stamp stamp, ByteBuffer fields) {
            boolean isSame = fields.getLong() == stamp.device()
                    && fields.getLong() == stamp.inode()
                    && fields.getLong() == stamp.sizeBytes()
                    && fields.getLong() == stamp.modifiedNanos()
                    && fields.getLong() == stamp.changedNanos();
            return isSame ? Sha256.read(fields) : null;
        }

        void pass(@Nullable OutputStream copy) throws IOException {
            if (copy != null) {
                copy.write(bytes, buffer.position(), FIXED_BYTES + pathBytes);
            }
            buffer.position(buffer.position() + FIXED_BYTES + pathBytes);
            check();
        }

        private void check() {
            int length = fill(Short.BYTES) ? buffer.getShort(buffer.position()) : 0;
            int checked = FIXED_BYTES + length - Integer.BYTES;
            boolean isIntact = length > 0
                    && fill(FIXED_BYTES + length)
                    && crc(buffer.slice(buffer.position(), checked)) == buffer.getInt(buffer.position() + checked);
            pathBytes = isIntact ? length : 0;
        }

        private boolean fill(int needed) {
            if (buffer.remaining() < needed) {
                buffer.compact();
                try {
                    buffer.position(buffer.position() + in.readNBytes(bytes, buffer.position(), buffer.remaining()));
                } catch (IOException e) {
                    // The remaining files are hashed instead.
                }
                buffer.flip();
            }
            return buffer.remaining() >= needed;
        }

        @Override
        public void close() throws IOException {
            in.close();
        }
    }
}
