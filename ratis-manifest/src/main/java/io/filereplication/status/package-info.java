/**
 * The status of this node and of the other members of its group.
 *
 * <p><b>Place in the flow:</b> beside the replication, for operators and their tools. A request is sent as a stale read
 * of the group, so it has the protection of Raft's own port.
 *
 * <p><b>Invariant:</b> replies are built from memory alone. The caller gets a result for every member within a timeout:
 * the reply, or the reason why there is none.
 */
@io.filereplication.Internal(
        except = {Members.class, MemberAnswer.class, NodeStatus.class, FileStatus.class, RaftHealth.Problem.class})
@org.jspecify.annotations.NullMarked
package io.filereplication.status;
