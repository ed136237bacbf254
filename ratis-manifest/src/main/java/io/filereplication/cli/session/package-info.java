/**
 * The base of the commands that talk to a running node: the options that find the node, lookups in its manifest, and
 * {@link io.filereplication.cli.session.Spool} for lists that are larger than the heap.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.cli.session;
