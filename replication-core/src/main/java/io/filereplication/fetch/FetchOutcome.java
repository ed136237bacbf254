package io.filereplication.fetch;

import io.filereplication.StorageException;

/** The result of fetching one {@link FetchItem}. */
public sealed interface FetchOutcome {
    /** The number of bytes that this fetch received, verified and appended. */
    long receivedBytes();

    /** The partial file is complete and has the expected digest. */
    record Received(long receivedBytes) implements FetchOutcome {}

    /** The peer or the connection failed. The bytes received before are verified and written up to a chunk boundary. */
    record Failed(FetchException reason, long receivedBytes) implements FetchOutcome {}

    /** This node's disk failed. */
    record NotStored(StorageException reason, long receivedBytes) implements FetchOutcome {}
}
