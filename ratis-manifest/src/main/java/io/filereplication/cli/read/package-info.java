/** Reads the manifest and the files: {@code ls}, {@code stat}, {@code du}, {@code get} and {@code view}. */
@org.jspecify.annotations.NullMarked
package io.filereplication.cli.read;
