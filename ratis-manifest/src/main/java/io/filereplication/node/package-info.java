/**
 * A stand-alone node as a process. {@link io.filereplication.node.RunningNode} starts it from its settings
 * ({@code config}), with an HTTP endpoint ({@code http}). {@code control} and {@code command} are the control socket.
 *
 * <p><b>Place in the flow:</b> around a {@link io.filereplication.plugin.FileReplicationNode}, and below the commands
 * in {@code cli}. The library's jar has only {@code control}, {@code command} and {@code backup}, for the control
 * socket of an embedded server or node.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.node;
