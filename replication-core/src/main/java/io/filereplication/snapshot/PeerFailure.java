package io.filereplication.snapshot;

import io.filereplication.fetch.FetchException;
import io.filereplication.log.Reasons;

/** Describes why a member sent no offer or no file, for the log and the status. */
final class PeerFailure {
    private PeerFailure() {}

    /** Returns the kind, and the reason if the kind does not explain the failure: {@code unreachable (No connection ...)}. */
    static String describe(FetchException failure) {
        String kind = failure.kind().documentedName().replace('_', ' ');
        return switch (failure.kind()) {
            case UNREACHABLE, UNSUPPORTED_VERSION, BUSY -> kind + " (" + Reasons.of(failure) + ")";
            case AUTHENTICATION ->
                kind + " (" + Reasons.of(failure) + "; check that both have the same secret and cluster name)";
            default -> kind;
        };
    }
}
