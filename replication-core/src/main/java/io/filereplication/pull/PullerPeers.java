package io.filereplication.pull;

import io.filereplication.Membership;
import io.filereplication.PeerResolver;
import io.filereplication.fetch.Fetcher;
import java.util.Objects;

/**
 * The objects through which a puller reaches its peers.
 *
 * @param fetcher exchanges bytes with one peer, and reports the peer's health to the resolver
 * @param resolver the peers to fetch from, best first
 * @param membership the members. A file is unavailable if none of them has it
 */
public record PullerPeers(Fetcher fetcher, PeerResolver resolver, Membership membership) {
    public PullerPeers {
        Objects.requireNonNull(fetcher, "fetcher");
        Objects.requireNonNull(resolver, "resolver");
        Objects.requireNonNull(membership, "membership");
    }
}
