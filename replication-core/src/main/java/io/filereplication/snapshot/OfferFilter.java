package io.filereplication.snapshot;

import io.filereplication.NodeId;
import io.filereplication.SnapshotOffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Selects the offers of a member that this node may install. Called on workers of the download, and may block for a few
 * seconds.
 */
@FunctionalInterface
public interface OfferFilter {
    /** {@code offers} has the newest snapshot first, and is not empty. */
    Result select(NodeId member, List<SnapshotOffer> offers) throws InterruptedException;

    /**
     * The selected offers, in their order.
     *
     * @param rejection the reason why others were left out, as a sentence without its subject: {@code belongs to
     *     another history}
     */
    record Result(List<SnapshotOffer> accepted, @Nullable String rejection) {
        public static Result accept(List<SnapshotOffer> offers) {
            return new Result(offers, null);
        }

        public static Result reject(String reason) {
            return new Result(List.of(), reason);
        }
    }
}
