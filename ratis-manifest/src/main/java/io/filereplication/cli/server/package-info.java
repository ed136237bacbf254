/** Works on a node's directory, without a running node: {@code node}, {@code secret} and {@code member recover}. */
@NullMarked
package io.filereplication.cli.server;

import org.jspecify.annotations.NullMarked;
