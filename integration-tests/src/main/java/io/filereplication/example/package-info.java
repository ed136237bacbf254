/**
 * Example applications. {@code CountingServer} has its own state machine in one Raft group and file replication in
 * another group. {@code FilesInsideServer} holds the manifest inside its own state machine. {@code BulkLoadServer}
 * copies files into its state. {@code Mirror} is a puller with its own transport.
 *
 * <p>They use only the public API. docs/embedding.md and docs/advanced-embedding.md explain them. docs/snapshots.md
 * explains the stores on RocksDB and SQLite.
 */
@NullMarked
package io.filereplication.example;

import org.jspecify.annotations.NullMarked;
