package io.filereplication;

import java.time.Instant;

/**
 * A file that was deleted or replaced on this node and whose bytes are still kept.
 *
 * @param entry the former entry. The trash does not store {@link FileEntry#lsn()}, which may therefore fall back to
 *     {@link FileEntry#contentLsn()}: compare {@link FileEntry#version()}, not the entries
 * @param at the time when this node removed the file
 */
public record DeletedFile(FileEntry entry, Instant at) {}
