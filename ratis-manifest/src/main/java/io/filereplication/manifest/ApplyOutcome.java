package io.filereplication.manifest;

import java.util.List;
import java.util.Objects;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/** The result of applying a log entry. Later versions may add results: treat an unknown one like {@link Stopped}. */
public sealed interface ApplyOutcome {
    /**
     * The entry was applied, with or without an effect.
     *
     * @param reply for the writer, read by {@link LogEntries#decodeReply}
     * @param application the application's bytes of the changes that took effect, in order; see
     *     {@link Change#application()}
     */
    record Applied(ByteString reply, List<ByteString> application) implements ApplyOutcome {
        public Applied {
            Objects.requireNonNull(reply, "reply");
            application = List.copyOf(application);
        }
    }

    /** The manifest has stopped before this entry or an earlier one. A newer build can replay the log and continue. */
    record Stopped(StoppedBefore reason) implements ApplyOutcome {
        public Stopped {
            Objects.requireNonNull(reason, "reason");
        }
    }
}
