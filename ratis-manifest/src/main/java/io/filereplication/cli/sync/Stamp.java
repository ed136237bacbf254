package io.filereplication.cli.sync;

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
record Stamp(int type, long device, long inode, long sizeBytes, long modifiedNanos, long changedNanos) {
    private static final String FIELDS = "unix:mode,dev,ino,size,lastModifiedTime,ctime";
    private static final int TYPE_BITS = 0xf000;
    private static final int DIRECTORY = 0x4000;
    private static final int FILE = 0x8000;
    private static final int LINK = 0xa000;

    static Stamp of(Path file, LinkOption... options) throws IOException {
        Map<String, Object> found = Files.readAttributes(file, FIELDS, options);
        return new Stamp(
                (Integer) field(found, "mode") & TYPE_BITS,
                (Long) field(found, "dev"),
                (Long) field(found, "ino"),
                (Long) field(found, "size"),
                ((FileTime) field(found, "lastModifiedTime")).to(TimeUnit.NANOSECONDS),
                ((FileTime) field(found, "ctime")).to(TimeUnit.NANOSECONDS));
    }

    private static Object field(Map<String, Object> found, String name) {
        return Objects.requireNonNull(found.get(name), name);
    }

    boolean isFile() {
        return type == FILE;
    }

    boolean isDirectory() {
        return type == DIRECTORY;
    }

    boolean isLink() {
        return type == LINK;
    }

    boolean isSameInode(Stamp other) {
        return device == other.device && inode == other.inode;
    }
}
