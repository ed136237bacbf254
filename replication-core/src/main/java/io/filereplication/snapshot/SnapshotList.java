package io.filereplication.snapshot;

import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.StorageException;
import io.filereplication.disk.RecordCodec;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The files of one snapshot, ordered by name. Equal snapshots have equal bytes, so that members can send the same list.
 *
 * <pre>
 *   magic "FRSNAPLS"        8 bytes
 *   format version          int, 1
 *   term, index             two longs
 *   number of files         int
 *   for each file:
 *     length of the name    short, then the name in UTF-8
 *     size                  long
 *     SHA-256               32 bytes
 *     MD5                   one byte 0, or one byte 1 and 16 bytes
 *   CRC32C of all before    int
 * </pre>
 *
 * <p>Names are relative paths. They never lead out of the directory in which the receiver creates the files.
 */
record SnapshotList(SnapshotId id, List<SnapshotFile> files) {
    static final int MAX_FILES = 1_000_000;
    static final int MAX_BYTES = 64 << 20;
    static final int MAX_NAME_BYTES = 4_096;

    private static final long MAGIC = 0x4652534e41504c53L;
    private static final int VERSION = 1;
    private static final int HEADER_BYTES = 8 + 4 + 16 + 4;
    private static final int MD5_BYTES = 16;
    private static final Pattern MD5 = Pattern.compile("[0-9a-f]{32}");

    /** Orders and checks the files. Throws if a name breaks a rule, or if there are too many files. */
    static SnapshotList of(SnapshotId id, List<SnapshotFile> files) throws StorageException {
        List<SnapshotFile> ordered =
                files.stream().sorted(Comparator.comparing(SnapshotFile::name)).toList();
        String broken = brokenRule(ordered);
        if (broken != null) {
            throw new StorageException("Snapshot " + id + " cannot be sent: " + broken);
        }
        return new SnapshotList(id, ordered);
    }

    long totalBytes() {
        return files.stream().mapToLong(SnapshotFile::sizeBytes).sum();
    }

    private static @Nullable String brokenRule(List<SnapshotFile> ordered) {
        if (ordered.size() > MAX_FILES) {
            return "it has " + ordered.size() + " files, the limit is " + MAX_FILES;
        }
        Set<String> names = new HashSet<>();
        Map<Sha256, Long> sizes = new HashMap<>();
        long total = 0;
        String last = "";
        for (int i = 0; i < ordered.size(); i++) {
            SnapshotFile file = ordered.get(i);
            String broken = brokenName(file.name());
            // The order also excludes duplicates.
            if (broken == null && last.compareTo(file.name()) >= 0) {
                broken = "has the name of another file, or is not in order";
            }
            Long size = sizes.putIfAbsent(file.sha256(), file.sizeBytes());
            total += file.sizeBytes();
            if (file.sizeBytes() < 0 || total < 0 || (size != null && size != file.sizeBytes())) {
                broken = "has an impossible size";
            } else if (file.sizeBytes() == 0 && !file.sha256().equals(Sha256.OF_EMPTY)) {
                broken = "is empty but has the digest of another content";
            } else if (file.md5() != null && !MD5.matcher(file.md5()).matches()) {
                broken = "has an MD5 that is not 32 lower-case hexadecimal digits";
            }
            if (broken != null) {
                return "file " + (i + 1) + " of " + ordered.size() + " " + broken;
            }
            last = file.name();
            names.add(last);
        }
        for (String name : names) {
            for (int slash = name.indexOf('/'); slash >= 0; slash = name.indexOf('/', slash + 1)) {
                if (names.contains(name.substring(0, slash))) {
                    return "one name is both a file and a directory";
                }
            }
        }
        return null;
    }

    /** Returns the broken rule without the name, because the name may come from another member. */
    private static @Nullable String brokenName(String name) {
        int bytes = name.getBytes(StandardCharsets.UTF_8).length;
        if (bytes > MAX_NAME_BYTES) {
            return "has a name of " + bytes + " UTF-8 bytes, the limit is " + MAX_NAME_BYTES;
        }
        if (!StandardCharsets.UTF_8.newEncoder().canEncode(name)) {
            return "has a name that is not well-formed Unicode";
        }
        if (name.chars().anyMatch(Character::isISOControl)) {
            return "has a name with a control character";
        }
        for (String segment : name.split("/", -1)) {
            if (segment.isEmpty() || segment.equals(".") || segment.equals("..")) {
                return "has a name that is not a plain relative path";
            }
        }
        return null;
    }

    byte[] toBytes() throws StorageException {
        RecordCodec.Output out = new RecordCodec.Output();
        out.number(MAGIC, Long.BYTES);
        out.number(VERSION, Integer.BYTES);
        out.number(id.term(), Long.BYTES);
        out.number(id.index(), Long.BYTES);
        out.number(files.size(), Integer.BYTES);
        for (SnapshotFile file : files) {
            String md5 = file.md5();
            out.text(file.name(), Short.BYTES);
            out.number(file.sizeBytes(), Long.BYTES);
            out.writeBytes(file.sha256().toBytes());
            out.number(md5 == null ? 0 : 1, 1);
            out.writeBytes(HexFormat.of().parseHex(md5 == null ? "" : md5));
        }
        out.number(RecordCodec.crc(ByteBuffer.wrap(out.toByteArray())), Integer.BYTES);
        if (out.size() > MAX_BYTES) {
            throw new StorageException("Snapshot " + id + " cannot be sent: the list of its " + files.size()
                    + " files is longer than " + MAX_BYTES + " bytes");
        }
        return out.toByteArray();
    }

    /** Parses a list from the disk or from a member. Throws if anything in it is not allowed. */
    static SnapshotList parse(byte[] bytes) throws StorageException {
        int end = bytes.length - Integer.BYTES;
        ByteBuffer in = ByteBuffer.wrap(bytes);
        if (end < HEADER_BYTES || in.getInt(end) != RecordCodec.crc(in.slice(0, end)) || in.getLong() != MAGIC) {
            throw new StorageException("A list of a snapshot's files is damaged");
        }
        int version = in.getInt();
        if (version != VERSION) {
            throw new StorageException("A list of a snapshot's files has the format " + version
                    + ", but this build knows only " + VERSION + ": upgrade this node");
        }
        try {
            SnapshotId id = new SnapshotId(in.getLong(), in.getLong());
            int count = in.getInt();
            List<SnapshotFile> files = new ArrayList<>();
            in.limit(end);
            while (files.size() < count) {
                files.add(parseFile(in));
            }
            String broken = in.hasRemaining() ? "there are more bytes than files" : brokenRule(files);
            if (broken != null) {
                throw new StorageException("The list of the files of snapshot " + id + " is invalid: " + broken);
            }
            return new SnapshotList(id, List.copyOf(files));
        } catch (BufferUnderflowException | IllegalArgumentException | CharacterCodingException e) {
            throw new StorageException("A list of a snapshot's files is invalid", e);
        }
    }

    private static SnapshotFile parseFile(ByteBuffer in) throws CharacterCodingException {
        int nameBytes = in.getShort();
        if (nameBytes < 0 || nameBytes > in.remaining()) {
            throw new BufferUnderflowException();
        }
        String name = StandardCharsets.UTF_8
                .newDecoder()
                .decode(in.slice(in.position(), nameBytes))
                .toString();
        in.position(in.position() + nameBytes);
        long size = in.getLong();
        Sha256 sha256 = Sha256.read(in);
        byte hasMd5 = in.get();
        if (hasMd5 != 0 && hasMd5 != 1) {
            throw new IllegalArgumentException("A flag is " + hasMd5);
        }
        byte[] md5 = new byte[hasMd5 * MD5_BYTES];
        in.get(md5);
        return new SnapshotFile(
                name, sha256, size, hasMd5 == 0 ? null : HexFormat.of().formatHex(md5));
    }
}
