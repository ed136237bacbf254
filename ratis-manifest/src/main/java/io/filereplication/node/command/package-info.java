/**
 * Executes the commands that reach a stand-alone node or an embedded server through its control socket.
 *
 * <p>{@code ControlServer} accepts a connection, a {@code Conversation} reads its requests and sends the replies, and
 * {@code RequestDispatcher} passes each request to the class that executes it, such as {@code ChangeRequest} for
 * {@code fr put}.
 *
 * <p><b>Invariant:</b> commands use a limited number of threads, connections and bytes of the node, however many there
 * are. Stalled uploads are closed.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.node.command;
