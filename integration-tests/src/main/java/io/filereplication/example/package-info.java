/**
 * Example applications. {@code CountingServer} has its own state machine in one Raft group and file replication in
 * another group. {@code FilesInsideServer} holds the manifest inside its own state machine. The log entries of
 * {@code BulkLoadServer} name files. {@code Mirror} is a puller with its own transport.
 *
 * <p>They use only the public API. docs/advanced-embedding.md explains them. docs/snapshots.md explains the two
 * key-value stores.
 */
@NullMarked
package io.filereplication.example;

import org.jspecify.annotations.NullMarked;
