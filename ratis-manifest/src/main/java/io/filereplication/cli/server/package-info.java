/** Works on a node's directory, without a running node: {@code node}, {@code secret} and {@code member recover}. */
@org.jspecify.annotations.NullMarked
package io.filereplication.cli.server;
