package io.filereplication.snapshot;

import io.filereplication.NodeId;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * Names the history of each member's state. Terms and indexes identify a snapshot only within one history, and a group
 * that was bootstrapped twice or recovered has several. A state without a history has the empty string. Thread-safe.
 * Never blocks.
 */
public interface Histories {
    /** The histories of a group without a manifest. */
    Histories NONE = new Histories() {
        @Override
        public String own() {
            return "";
        }

        @Override
        public CompletableFuture<Optional<String>> of(NodeId member) {
            return CompletableFuture.completedFuture(Optional.empty());
        }
    };

    /** The history of this member's state machine. */
    String own();

    /**
     * Requests the history of another member. The result is empty if an application's state machine does not support
     * the request. The future fails after a few seconds without a response.
     */
    CompletableFuture<Optional<String>> of(NodeId member);
}
