package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.manifest.Manifest;
import io.filereplication.snapshot.Histories;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.StatusMessages;
import io.filereplication.time.Timeouts;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.apache.ratis.protocol.exceptions.StateMachineException;

/**
 * Looks up the history ids of this node and of other members, for the snapshot transfer of a group with a manifest. It
 * sends the same log request as {@link LogIdentity}, which every build with snapshot transfer supports.
 *
 * @param transport also reaches the members that only a leader's notification has named, because a new member knows no
 *     others
 */
public record ManifestHistories(NodeId self, Manifest manifest, MemberTransport transport, GroupKind groupKind)
        implements Histories {
    private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(5);

    @Override
    public String own() {
        return Objects.toString(manifest.history(), "");
    }

    @Override
    public CompletableFuture<Optional<String>> of(NodeId member) {
        CompletableFuture<Optional<String>> reported = transport
                .send(member, StatusMessages.requestLog(self))
                .thenApply(response ->
                        Optional.ofNullable(StatusMessages.decodeLog(response).history()));
        return Timeouts.failAfter(RESPONSE_TIMEOUT, reported).handle((history, failure) -> {
            if (failure == null ? history.isPresent() || groupKind == GroupKind.INSIDE : isUnsupported(failure)) {
                return failure == null ? history : Optional.empty();
            }
            throw new CompletionException(member + " does not name its history", failure);
        });
    }

    /** An application's state machine may reject the request, or respond with something else. */
    private boolean isUnsupported(Throwable failure) {
        Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
        return groupKind == GroupKind.INSIDE
                && (cause instanceof StateMachineException || cause instanceof IllegalArgumentException);
    }
}
