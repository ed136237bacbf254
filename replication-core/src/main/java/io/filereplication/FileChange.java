package io.filereplication;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * An atomic change: puts and deletes that take effect together or not at all.
 *
 * <pre>{@code
 * try (FileChange change = files.change()) {
 *     change.put(FilePath.of("sales/merged.parquet"), merged);
 *     change.delete(FilePath.of("sales/1.parquet")).delete(FilePath.of("sales/2.parquet"));
 *     change.commit();
 * }
 * }</pre>
 *
 * <p>{@code put} copies the bytes to this node's disk. Nothing is visible before {@link #commit}, which first waits
 * until this node and a quorum of the voters hold the bytes durably, and then registers the change. {@link #close}
 * drops a change that was not committed.
 *
 * <p>A change has at most 10,000 puts and deletes, and their paths and attributes must fit into one log entry of 4 MB.
 * A call that would pass a limit throws {@link IllegalArgumentException} and has no effect, so you can commit the
 * change and continue with a new one. The attributes of {@linkplain #expect fences}, and those that a file keeps or
 * gets for S3, count only at the commit, which throws the same exception before it waits for any member.
 *
 * <p>Attributes that begin with {@code s3.} belong to the S3 endpoint. A put of the registered content keeps them. A
 * put of other content drops {@code s3.etag} if it has the value of the replaced file. In a group that S3 clients use,
 * a moved or restored file also gets {@code s3.time}, so that its Last-Modified does not go back.
 *
 * <p>Not thread-safe. A change can be committed once.
 */
public interface FileChange extends AutoCloseable {
    /** Maximum number of parts in {@link #concatenate}. */
    int MAX_PARTS = 10_000;

    /**
     * Copies {@code source} as the new content of {@code path}. Blocks. The source may be on any file system, for
     * example in a jar.
     *
     * <p>No program may write to the source during this call. A write that keeps the size and the modification time
     * goes unnoticed, as can happen with a memory mapping or a coarse clock. The file then has the bytes that were
     * read.
     *
     * @throws StorageException with {@link StorageException.Kind#CHANGED} if the size, the inode or the modification
     *     time of the source changes meanwhile. The file is then not added to the change
     */
    FileChange put(FilePath path, Path source, Attributes attributes) throws IOException, StorageException;

    /** Like {@link #put(FilePath, Path, Attributes)} with {@link Attributes#NONE}. */
    default FileChange put(FilePath path, Path source) throws IOException, StorageException {
        return put(path, source, Attributes.NONE);
    }

    /**
     * Like {@link #put(FilePath, Path, Attributes)}, but reads the bytes from a channel up to its end. Does not close
     * the channel. Detects a modification of the source only by its length, and only if the channel is a
     * {@link java.nio.channels.SeekableByteChannel}.
     */
    FileChange put(FilePath path, ReadableByteChannel source, Attributes attributes)
            throws IOException, StorageException;

    /**
     * Puts the bytes that {@code writer} writes to a stream, for example with a Parquet, Avro or ZIP library. Blocks.
     *
     * <pre>{@code
     * change.write(FilePath.of("sales/1.csv.gz"), Attributes.NONE, out -> {
     *     try (OutputStream zipped = new GZIPOutputStream(out)) {
     *         zipped.write(rows);
     *     }
     * });
     * }</pre>
     *
     * <p>The file is added to the change only if the writer returns normally, whether or not it has closed the stream.
     *
     * @throws IOException if the writer throws it
     * @throws StorageException if the disk rejects the bytes, even if the writer has caught the stream's exception
     */
    default FileChange write(FilePath path, Attributes attributes, StreamWriter writer)
            throws IOException, StorageException {
        Objects.requireNonNull(attributes, "attributes");
        Objects.requireNonNull(writer, "writer");
        try (NewFile file = create(path, 0)) {
            new NewFileStream(path, file).fill(writer);
            file.finish(attributes);
        }
        return this;
    }

    /** Produces the content of a file; see {@link #write}. */
    @FunctionalInterface
    interface StreamWriter {
        /**
         * Writes the complete content. The stream is buffered, and is valid only during this call, so close or flush
         * everything that wraps it before you return.
         */
        void writeTo(OutputStream out) throws IOException;
    }

    /**
     * Begins a put whose bytes the program writes piece by piece, for example as they arrive from a network. No thread
     * waits between two pieces. Finish or close the file before the commit.
     *
     * <p>Pass the size if you know it. A file that cannot fit then fails here, whereas one of unknown size first pushes
     * the whole trash out. Its space is reserved at once, so limit a size that a client has announced: while that
     * client sends nothing, other puts and fetches can lack the space.
     *
     * @param sizeBytes the exact size; 0 if it is unknown. A write beyond this size, or an earlier
     *     {@link NewFile#finish}, fails with {@link StorageException.Kind#CHANGED}, and closes the file
     */
    NewFile create(FilePath path, long sizeBytes) throws StorageException;

    /** A file that is being written; see {@link #create}. Used by one thread at a time, like its change. */
    interface NewFile extends AutoCloseable {
        /** Appends all remaining bytes. Blocks while the disk writes them. A failure closes the file. */
        void write(ByteBuffer bytes) throws StorageException;

        /** Adds the file to the change, and returns the digest of its bytes. Call this once. */
        Sha256 finish(Attributes attributes) throws StorageException;

        /** Deletes the bytes, unless {@link #finish} succeeded. Idempotent. */
        @Override
        void close();
    }

    /**
     * Registers the file that already exists at {@code path} below the storage root. The file is hashed and fsynced,
     * and rejected if its size, inode or modification time changes meanwhile. Never change its bytes in place, either
     * during this call or afterwards. If the change is refused or dropped, the file stays in the storage root, and your
     * program must delete it or register it again.
     *
     * <p>If you rename a new version over a registered file, a repair waits ten seconds for this call. With several
     * large files, rename each one just before its call.
     *
     * @throws StorageException with {@link StorageException.Kind#CHANGED} if the file changes meanwhile, or if this
     *     node has replaced it with a registered version that has other bytes. The message then names your file in
     *     {@code .filereplication/kept/}
     */
    FileChange register(FilePath path, Attributes attributes) throws StorageException, InterruptedException;

    /**
     * Registers a deleted file again, with its attributes and its creation time. The change conflicts if the path has
     * been registered again. To replace the present file instead, call {@link #expect} with its entry afterwards.
     *
     * <p>The trash and backups also have the inputs of a compaction. This method and its overload restore exactly the
     * file that you name, so make sure that no merged file has its data.
     *
     * @param file an element of {@link FileReplication#deleted} or {@link FileReplication#versions}
     * @throws StorageException if this node no longer keeps the bytes, or their hash shows damage
     */
    FileChange restore(DeletedFile file) throws StorageException, InterruptedException;

    /**
     * Registers a file again from a copy, for example one in a backup, with the attributes and the creation time of
     * {@code entry}. Replaces the file that is registered at its path, unless {@link #expect} forbids it. Does not
     * close the channel.
     *
     * @throws StorageException with {@link StorageException.Kind#CHANGED} if the copy does not have the content of
     *     {@code entry}. The file is then not added to the change
     */
    FileChange restore(FileEntry entry, ReadableByteChannel copy) throws IOException, StorageException;

    /**
     * Gives {@code target} the content of {@code source}, even if the source's path is replaced or deleted before the
     * commit. Replaces the file that is registered at {@code target}, unless {@link #expect} forbids it. Blocks, and
     * waits up to 30 s for a source that is still on its way to this node.
     *
     * <p>A copy onto the source's own path changes only the attributes, does not renew the file, and conflicts unless
     * the path still has {@code source}.
     *
     * @throws FileNotLocalException if this node's filter excludes the source, or its bytes did not arrive in time
     * @throws ChangeRefusedException if the source was already deleted or replaced, and this node does not keep its
     *     bytes
     * @throws StorageException if this node's disk fails, or if its copy of the source is damaged
     */
    FileChange copy(FileEntry source, FilePath target, Attributes attributes)
            throws IOException, StorageException, InterruptedException;

    /**
     * Like {@link #copy}, but takes the same short time for any size, because neither this call nor the commit waits
     * for the second file. Each node that has the source holds its bytes for the target, and
     * {@link FileReplication#open} reads them at once. The file appears at its path when the node has copied and
     * verified it; {@link FileReplication#awaitLocal} waits for that.
     *
     * <p>Works as {@link #copy} for a file of at most 1 MiB, on a file system without hard links, and if the disk has
     * no space for all unfinished copies.
     */
    default FileChange copyInBackground(FileEntry source, FilePath target, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        return copy(source, target, attributes);
    }

    /**
     * Like {@link #copy}, but keeps the attributes and the creation time, and deletes the source. The change conflicts
     * unless the source's path still has {@code source}. A move counts as a put and a delete.
     *
     * <p>A target that already has the same bytes is renewed, and gets the later of the two creation times.
     *
     * <p>The same change may give the source's path another file, so two moves can swap two files. The target may be
     * below the source.
     *
     * <p>A node that moves a large file with a hard link does not hash it again, so undetected damage moves with the
     * file.
     */
    FileChange move(FileEntry source, FilePath target) throws IOException, StorageException, InterruptedException;

    /**
     * Gives {@code target} the bytes of {@code parts}, one after another. Reads and verifies each part, and waits and
     * fails as {@link #copy} does. The parts stay registered, unless the change also deletes them.
     *
     * @param parts at most {@value #MAX_PARTS}; a file may occur several times
     */
    FileChange concatenate(FilePath target, List<FileEntry> parts, Attributes attributes)
            throws IOException, StorageException, InterruptedException;

    /**
     * Replaces the attributes of a file that this change already puts, for example with a checksum that is known only
     * after the bytes.
     *
     * @throws IllegalArgumentException if the change does not put {@code path}
     */
    FileChange attributes(FilePath path, Attributes attributes);

    /** Removes {@code path} on every node. Deleting an unregistered path is not an error. */
    FileChange delete(FilePath path);

    /**
     * Makes the change conflict unless {@code path} still has the given entry. Without this call, a put replaces any
     * version, so that simple callers need no retry loop.
     *
     * <p>The change need not put or delete {@code path}. The file is then a <i>fence</i>: the log checks it, and leaves
     * it as it is. A fence counts as one of the change's puts and deletes, but {@link #commit} returns no entry for it.
     *
     * @param present the expected entry, as this group has returned it; null if the path must be unregistered
     */
    FileChange expect(FilePath path, @Nullable FileEntry present);

    /**
     * Allows the commit to return before the put file {@code path} is published on this node. The file is as durable as
     * any other, and views wait for it.
     */
    @Internal
    default FileChange publishInBackground(FilePath path) {
        return this;
    }

    /**
     * Attaches bytes for an application whose own state machine contains the manifest. The application receives the
     * bytes if the change takes effect.
     */
    FileChange attach(byte[] bytes);

    /**
     * Sets the write quorum: the number of voters that must hold the bytes durably before the change is registered.
     * This node counts if it votes. With 1, losing this node's disk can lose the files until other nodes have fetched
     * them. While a voter is being removed, and for up to a minute afterwards, 1 means 2 on that voter and on
     * listeners.
     *
     * @param least at least 1. The default comes from the group's settings and is usually a majority
     */
    FileChange copies(int least);

    /**
     * Commits the change, and waits until it is applied and its files are published on this node. If publishing takes
     * longer than 30 s, for example on a full disk, the method returns anyway. Nor does it wait for a file that a later
     * change has replaced or deleted. Use {@link FileReplication#awaitLocal} to wait for the files.
     *
     * @return the entries of the put files directly after this change, in the order of the calls
     * @throws TooFewCopiesException if too few voters can hold the bytes. The change had no effect
     * @throws ChangeRefusedException if the change was rejected. It had no effect
     * @throws OutcomeUnknownException if the outcome is not known yet, or if the change has taken effect, but this node
     *     has skipped it with a snapshot that no longer shows its entries
     * @throws IllegalStateException if a file of {@link #create} is neither finished nor closed. The change stays open
     * @throws InterruptedException the change is then cancelled; see {@link FileReplication}
     */
    List<FileEntry> commit() throws IOException, StorageException, InterruptedException;

    /**
     * Like {@link #commit}, but does not wait for the result. Blocks while the put files are made durable on this node,
     * and while too many changes of this node are pending. The future can be cancelled; see {@link FileReplication}.
     */
    CompletableFuture<List<FileEntry>> commitAsync();

    /** Drops a change that was not committed, and closes its unfinished files. Idempotent. */
    @Override
    void close();
}
