/**
 * The keys of {@code node.properties} that {@code fr node} and an embedded node have in common: the peers, the id and
 * the directories.
 *
 * <p><b>Invariant:</b> a bad setting fails before anything starts, with a message that names the setting and its value.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.config;
