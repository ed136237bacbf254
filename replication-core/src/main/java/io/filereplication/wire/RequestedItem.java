package io.filereplication.wire;

/** One item of a request, as the server reads it. */
public sealed interface RequestedItem permits WantedRange, RequestedItem.Unacceptable {
    /** An item that is invalid or needs a newer version. The server rejects it with {@code code}. */
    record Unacceptable(RefusalCode code) implements RequestedItem {}
}
