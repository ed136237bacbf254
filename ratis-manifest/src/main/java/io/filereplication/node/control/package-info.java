/**
 * The protocol between a command and a running node, over a Unix-domain socket on their machine.
 *
 * <p><b>Place in the flow:</b> between {@code cli}, which has the commands, and {@code node.command}, which executes
 * them.
 *
 * <p>HTTP would need a token, one more secret to keep. A Raft client in each command could neither put bytes on a
 * node's disk nor see the node's files.
 *
 * <p><b>Invariant:</b> only the owner can use the socket. The socket's mode and the kernel's information about the
 * other end ensure this, even if a group can write to the socket's directory. So the commands add no way in over the
 * network.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.node.control;
