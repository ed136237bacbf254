package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Lists the parts of a concatenated file, so that a member that has them can build the file. A recipe is a small hidden
 * file that the members hold, and that is never registered, so it is collected after its round has ended. It is only a
 * hint: the result must have the SHA-256 of the file.
 *
 * <pre>
 *   version     1 byte, 1
 *   each part   SHA-256 (32), size (8), length of the path (2), path (UTF-8)
 * </pre>
 *
 * <p>Numbers are big-endian. The path of a part above 1 MiB is empty, because the {@link ContentIndex} finds such a
 * part.
 *
 * <p>A member that misses the recipe fetches the file. Storing the list in the log entry would need a new log format,
 * and registering the recipe would need a second commit and a later cleanup.
 */
public final class Recipe {
    /**
     * Maximum size of a recipe. A larger one would be fetched in the background, and could arrive after the file that
     * it describes.
     */
    static final int MAX_BYTES = PrefixDigests.CHUNK_BYTES;

    private static final String PREFIX = FilePath.HIDDEN_PREFIX + "recipes/";
    private static final byte VERSION = 1;
    private static final int PART_BYTES = Sha256.BYTES + Long.BYTES + Short.BYTES;

    private Recipe() {}

    /**
     * One part of a concatenated file. {@code path} says where to find the part, and is null if the
     * {@link ContentIndex} is used to find it.
     */
    record Part(Sha256 sha256, long sizeBytes, @Nullable FilePath path) {
        static Part of(FileEntry file) {
            return new Part(file.sha256(), file.sizeBytes(), file.path());
        }

        boolean matches(FileEntry file) {
            return file.hasContent(sha256, sizeBytes) && (path == null || path.equals(file.path()));
        }
    }

    /** The path under which the members hold the recipe of {@code target}. */
    public static FilePath pathFor(FilePath target) {
        return FilePath.of(
                PREFIX + Sha256.of(Sha256.newDigest().digest(target.toUtf8())).hex());
    }

    static boolean isRecipe(FileEntry file) {
        return file.sizeBytes() <= MAX_BYTES
                && file.path().isHidden()
                && file.path().startsWith(PREFIX);
    }

    /** Returns the recipe of these parts, or null if the file is small or the recipe would be too large. */
    public static @Nullable ByteBuffer of(List<FileEntry> parts) {
        if (!ContentIndex.covers(parts.stream().mapToLong(FileEntry::sizeBytes).sum())) {
            return null;
        }
        long bytes = 1
                + parts.stream()
                        .mapToLong(part -> PART_BYTES + pathOf(part).length)
                        .sum();
        if (bytes > MAX_BYTES) {
            return null;
        }
        ByteBuffer out = ByteBuffer.allocate((int) bytes).put(VERSION);
        for (FileEntry part : parts) {
            byte[] path = pathOf(part);
            part.sha256().write(out);
            out.putLong(part.sizeBytes()).putShort((short) path.length).put(path);
        }
        return out.flip();
    }

    private static byte[] pathOf(FileEntry part) {
        return ContentIndex.covers(part.sizeBytes()) ? new byte[0] : part.path().toUtf8();
    }

    /**
     * Returns the parts; empty if the recipe is invalid, comes from a newer build, or describes a file of another size.
     */
    static List<Part> parse(ByteBuffer in, long sizeBytes) {
        List<Part> parts = new ArrayList<>();
        long left = sizeBytes;
        try {
            if (in.get() != VERSION) {
                return List.of();
            }
            while (in.hasRemaining()) {
                Sha256 sha256 = Sha256.read(in);
                long size = in.getLong();
                byte[] path = new byte[Short.toUnsignedInt(in.getShort())];
                in.get(path);
                if (size < 0 || size > left) {
                    return List.of();
                }
                left -= size;
                parts.add(new Part(sha256, size, path.length == 0 ? null : FilePath.ofUtf8(path)));
            }
        } catch (BufferUnderflowException | IllegalArgumentException e) {
            return List.of();
        }
        return left == 0 ? parts : List.of();
    }
}
