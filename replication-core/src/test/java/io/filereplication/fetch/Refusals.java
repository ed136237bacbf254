package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.wire.RefusalCode;

/** Gives the tests of other packages the failures that the real fetcher makes of a peer's rejections. */
public final class Refusals {
    private Refusals() {}

    public static FetchException of(NodeId peer, RefusalCode code) {
        return FetchFailures.rejected(peer, "the file", code);
    }
}
