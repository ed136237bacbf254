package io.filereplication.manifest;

import io.filereplication.Internal;
import io.filereplication.Problem;
import java.util.Objects;

/**
 * The reason why a node applies nothing more. A node never skips an entry that it does not understand: a newer build
 * applies it, so the two manifests would diverge permanently.
 *
 * @param index the log entry that was not applied
 * @param neededFormat the log format that the node must know to continue; if the entry does not say, one more than the
 *     node's own
 * @param sentence a sentence for the operator
 */
public record StoppedBefore(long index, int neededFormat, String sentence) {
    public StoppedBefore {
        Objects.requireNonNull(sentence, "sentence");
    }

    /** This reason as a problem of the node. */
    @Internal
    public Problem problem() {
        return Problem.Code.BUILD_TOO_OLD
                .problem("This node stopped before log entry " + index + ": " + sentence)
                .with("index", index)
                .with("format", neededFormat);
    }
}
