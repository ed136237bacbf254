/** Remembers the SHA-256 of local files between commands, for {@code put -r}, {@code sync} and {@code get -r}. */
@org.jspecify.annotations.NullMarked
package io.filereplication.cli.cache;
