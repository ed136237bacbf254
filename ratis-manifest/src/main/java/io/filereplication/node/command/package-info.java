/**
 * Executes the commands that reach a stand-alone node through its control socket.
 *
 * <p><b>Invariant:</b> commands use a limited number of threads, connections and bytes of the node, however many there are. Stalled
 * connections are closed.
 */
@NullMarked
package io.filereplication.node.command;

import org.jspecify.annotations.NullMarked;
