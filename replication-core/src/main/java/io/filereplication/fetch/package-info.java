/**
 * The client side of the wire protocol: fetches the bytes of a file version from a peer, and replicates new files to a
 * quorum ({@link io.filereplication.fetch.WriteQuorum}). {@link io.filereplication.fetch.Fetcher} is the port that the
 * puller calls. {@link io.filereplication.fetch.FetchException} says why a fetch failed.
 * {@link io.filereplication.fetch.AuthenticatedFetcher} fetches over authenticated sessions and a
 * {@link io.filereplication.fetch.PeerTransport}.
 *
 * <p>A file need not come from its origin: members relay new files to each other along a
 * {@link io.filereplication.fetch.Chain}, and a node that catches up uses all members. Start at
 * {@link io.filereplication.fetch.RoutePlanner}, which lists the strategies. They share one {@code PeerRecord} for each
 * peer, and fall back to the order of the {@link io.filereplication.PeerResolver}.
 *
 * <p>The quorum tracks the files of each change in a {@link io.filereplication.fetch.Need}, with one
 * {@code HoldRequest} for each file and member. {@code HoldQueue} combines these requests into messages, and
 * {@code HoldProgress} times them out.
 *
 * <p><b>Place in the flow:</b> between {@code pull}, which decides what to fetch and when, and the wire.
 *
 * <p><b>Invariant:</b> bytes are appended to a partial file only after their frame was authenticated and their hash
 * matched the digest in that frame.
 */
@io.filereplication.Internal(except = {Fetcher.class, FetchItem.class, FetchOutcome.class, FetchException.class})
@org.jspecify.annotations.NullMarked
package io.filereplication.fetch;
