/**
 * Finds an application's group and its file group after one of them has left a server.
 *
 * <p>An application can move or delete its group faster than the files follow. Each server therefore stores the members
 * that it has seen since it last was a current member of both groups ({@code KnownServers}), and tells them to other
 * servers, even after both groups have left ({@code Referrals}). Consecutive configurations share a member, so these
 * referrals lead from either group to the other one ({@code Survey}).
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.departure;
