/**
 * Fetches the bytes of a version from a peer. {@link io.filereplication.fetch.Fetcher} is the port that the puller calls.
 * {@link io.filereplication.PeerResolver} decides the order in which peers are asked. {@link io.filereplication.fetch.FetchException}
 * says why a fetch failed. {@link io.filereplication.fetch.AuthenticatedFetcher} fetches over authenticated sessions and a
 * {@link io.filereplication.fetch.PeerTransport}.
 *
 * <p><b>Place in the flow:</b> between {@code pull}, which decides what to fetch and when, and the wire.
 *
 * <p><b>Invariant:</b> bytes are appended to a partial file only after their frame was authenticated and their hash matched the digest in
 * that frame.
 */
@NullMarked
package io.filereplication.fetch;

import org.jspecify.annotations.NullMarked;
