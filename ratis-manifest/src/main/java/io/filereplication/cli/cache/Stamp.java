package io.filereplication.cli.cache;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;

/**
 * The result of one stat. Every write changes the stamp of a file, because a program can set the modification time, but
 * not the ctime.
 *
 * @param type the bits of the mode that say what kind of object this is
 * @param changedNanos the ctime, since the epoch
 */
public record Stamp(int type, long device, long inode, long sizeBytes, long modifiedNanos, long changedNanos) {
    private static final String FIELDS = "unix:mode,dev,ino,size,lastModifiedTime,ctime";
    private static final int TYPE_BITS = 0xf000;
    private static final int DIRECTORY = 0x4000;
    private static final int FILE = 0x8000;
    private static final int LINK = 0xa000;

    public static Stamp of(Path file, LinkOption... options) throws IOException {
        Map<String, Object> found = Files.readAttributes(file, FIELDS, options);
        return new Stamp(
                (Integer) field(found, "mode") & TYPE_BITS,
                (Long) field(found, "dev"),
                (Long) field(found, "ino"),
                (Long) field(found, "size"),
                ((FileTime) field(found, "lastModifiedTime")).to(TimeUnit.NANOSECONDS),
                ((FileTime) field(found, "ctime")).to(TimeUnit.NANOSECONDS));
    }

    /** Returns true if {@code file}, or the target of this link, still has this stamp. */
    public boolean isStillThatOf(Path file) {
        try {
            return equals(of(file));
        } catch (IOException e) {
            return false;
        }
    }

    private static Object field(Map<String, Object> found, String name) {
        return Objects.requireNonNull(found.get(name), name);
    }

    public boolean isFile() {
        return type == FILE;
    }

    public boolean isDirectory() {
        return type == DIRECTORY;
    }

    public boolean isLink() {
        return type == LINK;
    }

    public boolean isSameInode(Stamp other) {
        return device == other.device && inode == other.inode;
    }
}
