package io.filereplication.disk;

/**
 * The attributes that reveal a change of a file. If the stamp is unchanged, the file counts as unchanged. Otherwise it is
 * hashed again.
 *
 * @param sizeBytes length of the file
 * @param modifiedNanos modification time, nanoseconds since 1970
 * @param inode inode number
 */
public record FileStamp(long sizeBytes, long modifiedNanos, long inode) {}
