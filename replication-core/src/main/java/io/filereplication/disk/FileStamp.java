package io.filereplication.disk;

/**
 * The attributes that reveal a change of a file. If the stamp is unchanged, the file counts as unchanged. Otherwise it
 * is hashed again. So a file that was moved with {@code cp -a} is recognized by its content, and a user's file at a
 * published path is not deleted.
 *
 * @param sizeBytes length of the file
 * @param modifiedNanos modification time, nanoseconds since 1970
 * @param inode inode number
 */
public record FileStamp(long sizeBytes, long modifiedNanos, long inode) {}
