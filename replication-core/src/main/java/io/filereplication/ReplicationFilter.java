package io.filereplication;

/**
 * Selects the files that this node wants. The result must depend only on the path and the attributes, so that it never
 * changes for an entry. Called on the apply thread: no I/O, no lock. Every node wants the files below
 * {@link FilePath#HIDDEN_PREFIX}.
 *
 * <p>If a node puts a file that its own filter excludes, it keeps the file until another node registers other content
 * for the path.
 *
 * <p>A node with a filter can fetch a file during the upload only if the attributes are known from the start. With
 * {@link FileChange#create}, {@link FileChange#write} and S3 they are not, so the node fetches the file afterwards.
 *
 * <p>If the filter throws an exception, the node logs it and continues.
 */
@FunctionalInterface
public interface ReplicationFilter {
    /** Wants every file. */
    ReplicationFilter ALL = (path, attributes) -> true;

    /** Returns true if this node wants the file with this path and these attributes. */
    boolean wants(FilePath path, Attributes attributes);
}
