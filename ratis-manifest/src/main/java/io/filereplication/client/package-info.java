/**
 * The two implementations of {@link io.filereplication.FileReplication}, for a real node and for unit tests. Changes
 * are in the package {@code write}, and views in {@code view}. {@link io.filereplication.client.GroupFiles} creates and
 * connects the parts behind a real node's implementation. Programs use only
 * {@link io.filereplication.client.InMemoryFileReplication}.
 */
@io.filereplication.Internal(except = InMemoryFileReplication.class)
@org.jspecify.annotations.NullMarked
package io.filereplication.client;
