/** Reads the manifest and the files: {@code ls}, {@code stat}, {@code du}, {@code get} and {@code view}. */
@NullMarked
package io.filereplication.cli.read;

import org.jspecify.annotations.NullMarked;
