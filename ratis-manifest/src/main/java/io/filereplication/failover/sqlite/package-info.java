/**
 * SQLite on {@link io.filereplication.failover.OneWriter}. {@code SqliteEngine} publishes the write-ahead log of each
 * batch, and now and then the whole database, as a {@code Checkpoint}. A {@code Copy} applies these files to a private
 * database, and {@code Readers} runs queries on two such copies. A {@code Session} lends a connection to a callback.
 * {@code Statements} carries transactions to the writer, {@code Import} prepares a restore, and {@code Migrator} runs a
 * migration.
 *
 * <p><b>Invariant:</b> each checkpoint has exactly the transactions that were committed before it, and no callback
 * leaves a statement, a setting that affects results, or a temporary table to a later one.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.failover.sqlite;
