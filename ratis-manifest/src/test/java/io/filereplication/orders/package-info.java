/**
 * Searches the orders of Raft's messages on real Ratis servers with the library's interceptors. No message is changed,
 * repeated or invented, and each connection keeps its order, so a real network can cause every violation that the
 * search finds. docs/internals/campaigns.md has the commands.
 *
 * <pre>
 *  RaftOrdersTest
 *    ForkedSearch         starts a JVM with the classes of Rewriter, which call Probes
 *      Search             runs rounds until it has seen enough elections
 *        Pace             stretches all timeouts on a busy machine
 *        Cluster          the five servers of a round, each behind a Network
 *        SearchedGroup    one Raft group, with its Links, Pauses, Checker and History
 *        Nemesis          disturbs one group, and follows its MemberPlan
 *          Watch          lets time pass, while the Clients work and the Checker inspects the members
 * </pre>
 */
package io.filereplication.orders;
