package io.filereplication.snapshot;

import io.filereplication.NodeId;
import io.filereplication.SnapshotOffer;
import io.filereplication.fetch.FetchException;
import io.filereplication.log.Reasons;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** The last response of each member to a request for offers. Immutable. */
record Offers(Map<NodeId, Response> responses) {
    static final Offers NONE = new Offers(Map.of());

    /**
     * The response of one member, or its failure.
     *
     * @param isUsable true if the member has responded, and the filter has rejected none of its offers
     * @param text for the log and the status: {@code has 3_120}
     */
    record Response(List<SnapshotOffer> accepted, boolean isUsable, String text) {
        static Response failed(String text) {
            return new Response(List.of(), false, text);
        }

        @Override
        public String toString() {
            return text;
        }
    }

    /**
     * Says why a member sent no offer or no file. Returns the kind, and the reason if the kind does not explain the
     * failure: {@code unreachable (No connection ...)}.
     */
    static String describe(FetchException failure) {
        String kind = failure.kind().documentedName().replace('_', ' ');
        return switch (failure.kind()) {
            case UNREACHABLE, UNSUPPORTED_VERSION, BUSY -> kind + " (" + Reasons.of(failure) + ")";
            case AUTHENTICATION ->
                kind + " (" + Reasons.of(failure) + "; check that both have the same secret and cluster name)";
            default -> kind;
        };
    }

    Offers with(NodeId member, Response response) {
        Map<NodeId, Response> more = new TreeMap<>(responses);
        more.put(member, response);
        return new Offers(Collections.unmodifiableMap(more));
    }

    boolean isUsable(NodeId member) {
        Response response = responses.get(member);
        return response != null && response.isUsable();
    }

    /** The members that offer this snapshot. */
    List<NodeId> sources(SnapshotOffer offer) {
        return responses.entrySet().stream()
                .filter(response -> response.getValue().accepted().contains(offer))
                .map(Map.Entry::getKey)
                .toList();
    }

    /** The offers that reach {@code leastIndex}: the newest first, and of equal ids the one with more sources. */
    List<SnapshotOffer> useful(long leastIndex) {
        return responses.values().stream()
                .flatMap(response -> response.accepted().stream())
                .filter(offer -> offer.id().index() >= leastIndex && offer.listBytes() <= SnapshotStore.MAX_LIST_BYTES)
                .distinct()
                .sorted(Comparator.comparing(SnapshotOffer::id)
                        .thenComparingInt(offer -> sources(offer).size())
                        .thenComparing(offer -> offer.list().hex())
                        .reversed())
                .toList();
    }

    /** For the log and the status: <code>{n2=has 3_120, n3=has no snapshot}</code>. */
    @Override
    public String toString() {
        return responses.isEmpty() ? "there is no other member" : responses.toString();
    }
}
