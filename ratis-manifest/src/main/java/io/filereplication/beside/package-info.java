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
 * referrals lead from either group to the other one.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.beside;
