/**
 * Reads arguments and writes to the terminal: streams, tables, progress and paths.
 *
 * <p><b>Invariant:</b> no name can control the terminal, because {@link io.filereplication.cli.console.Streams} escapes
 * all text.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.cli.console;
