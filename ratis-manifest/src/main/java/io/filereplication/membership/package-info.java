/**
 * Decides which nodes take part in a group: bootstrap, joining, and the check of the log of each peer.
 *
 * <p><b>Place in the flow:</b> in front of Ratis. {@code plugin} connects these classes to a server.
 *
 * <p><b>Invariant:</b> logs of different histories never exchange votes or entries, and a node that has lost a part of
 * its log does not vote.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.membership;
