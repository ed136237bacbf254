package io.filereplication.serve;

import io.filereplication.wire.Protocol;
import java.time.Duration;

/**
 * Limits for serving, shared by all groups of a node.
 *
 * @param maxTransfers concurrent responses to all peers; each has a buffer of 1 MiB
 * @param maxTransfersPerPeer concurrent responses to one peer
 * @param maxSmallTransfers extra permits for responses of at most {@link Protocol#SMALL_RESPONSE_BYTES}; one peer gets
 *     at most half of them
 */
public record ServeConfig(int maxTransfers, int maxTransfersPerPeer, int maxSmallTransfers) {
    /** The largest number of transfers of each kind. */
    public static final int MAX_TRANSFERS = 1_024;

    /** The server aborts a response whose connection has taken no bytes for this long. */
    static final Duration STALL_TIMEOUT = Duration.ofSeconds(30);
    /** Idle time after which the server sends a {@code wait} keep-alive. Peers rely on this value. */
    static final Duration WAIT_INTERVAL = Duration.ofSeconds(1);

    /**
     * By default a peer has five workers with two requests in flight each. Each request must get at least a rejection,
     * because a peer avoids a silent node for 30 s, and a busy one only for 2 s.
     */
    private static final int MIN_REFUSALS_PER_PEER = 10;
    /** Enough that one peer cannot take all permits. */
    private static final int MIN_REFUSALS = 2 * MIN_REFUSALS_PER_PEER;

    public ServeConfig {
        range("maxTransfers", maxTransfers, MAX_TRANSFERS);
        range("maxTransfersPerPeer", maxTransfersPerPeer, maxTransfers);
        range("maxSmallTransfers", maxSmallTransfers, MAX_TRANSFERS);
    }

    /** Returns the limits for 24 transfers. */
    public static ServeConfig defaults() {
        return of(24);
    }

    /**
     * The limits of a node with {@code maxTransfers}: two thirds of them for one peer, and 4 more for small responses.
     */
    public static ServeConfig of(int maxTransfers) {
        return new ServeConfig(maxTransfers, Math.max(1, maxTransfers * 2 / 3), 4);
    }

    /**
     * Maximum number of concurrent rejections of entire requests from members. Each one blocks a thread until the data
     * before it on the connection has been sent.
     */
    public int maxRefusals() {
        return Math.max(MIN_REFUSALS, maxTransfers);
    }

    /**
     * Maximum number of concurrent rejections sent to one member. A member can have more requests in flight than
     * transfer permits, and each request needs a response.
     */
    public int maxRefusalsPerPeer() {
        return Math.max(MIN_REFUSALS_PER_PEER, maxTransfersPerPeer);
    }

    private static void range(String name, int value, int max) {
        if (value < 1 || value > max) {
            throw new IllegalArgumentException(name + " is " + value + ", but must be between 1 and " + max);
        }
    }
}
