/**
 * The requests that a server sends to the Raft ports of other servers, in place of Ratis's own client.
 * {@link io.filereplication.rpc.GroupClient} sends those of a file group, and
 * {@link io.filereplication.rpc.AdminClient} the administrative ones. All groups of a server share its
 * {@link io.filereplication.rpc.MemberConnections}.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.rpc;
