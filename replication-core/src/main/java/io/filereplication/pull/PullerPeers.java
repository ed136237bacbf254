package io.filereplication.pull;

import io.filereplication.Internal;
import io.filereplication.Membership;
import io.filereplication.PeerResolver;
import io.filereplication.fetch.BufferLimits;
import io.filereplication.fetch.Fetcher;
import io.filereplication.fetch.RoutePlanner;
import io.filereplication.fetch.Routes;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The objects through which a puller reaches its peers.
 *
 * @param fetcher exchanges bytes with one peer, and reports the peer's health to the resolver
 * @param resolver the peers to fetch from, best first
 * @param membership the members. A file is unavailable if none of them has it
 * @param routes chooses relays and the members to catch up from, ahead of the resolver's peers. Null if the application
 *     supplies its own resolver, which then decides alone
 * @param buffers bounds the prefetches
 */
@Internal
public record PullerPeers(
        Fetcher fetcher,
        PeerResolver resolver,
        Membership membership,
        @Nullable Routes routes,
        BufferLimits buffers) {
    /** Creates peers that are tried in the order of {@code resolver} alone. */
    public PullerPeers(Fetcher fetcher, PeerResolver resolver, Membership membership) {
        this(fetcher, resolver, membership, null, BufferLimits.FULL);
    }

    public PullerPeers {
        Objects.requireNonNull(fetcher, "fetcher");
        Objects.requireNonNull(resolver, "resolver");
        Objects.requireNonNull(membership, "membership");
    }

    RoutePlanner planner() {
        return routes == null ? RoutePlanner.RESOLVER_ONLY : routes;
    }
}
