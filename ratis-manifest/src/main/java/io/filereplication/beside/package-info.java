/**
 * Decides the life of the file group beside each group of an application: when it starts and with which members, how it
 * follows that group, and when its files may leave a server.
 *
 * <p>{@code GroupOwner} runs all groups of a server. For each one, it gathers the {@code Facts}, gets the next
 * {@code Step} from the pure function {@code NextStep}, and lets a worker take that step through {@code LocalGroup}.
 * The rules are in {@code GroupArrival}, {@code Following} and {@code Departure}. docs/internals/flow.md has a diagram.
 *
 * <p>An application can move or delete its group faster than the files follow, and can use its id again. Each server
 * therefore stores a {@code GroupRecord} with the history of its files and the members that it has seen, and sends that
 * record to other servers, even after both groups have left. Consecutive configurations share a member, so these
 * <i>referrals</i> lead from either group to the other one. A <i>survey</i> collects them. These words recur:
 *
 * <ul>
 *   <li>An <i>earlier group</i> is a deleted group that had the same id. A record may be <i>outdated</i>, that is,
 *       about an earlier group, from the moment at which the application adds its group without a log.
 *   <li>The <i>founders</i> are the voters with which a log of the application's group begins. Other servers join.
 *   <li>A deleted group and its files <i>return</i> if the application adds it to exactly its last voters again.
 *   <li>A leader <i>confirms</i> the members of its group if it has committed them, and is not changing them.
 * </ul>
 *
 * <p>The stored facts cannot decide every reuse of an id. A failing seed justifies more code here only if a file is
 * destroyed without a wrong call, if the application's group is harmed, or if real servers show the failure.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.beside;
