package io.filereplication;

import java.io.IOException;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The write quorum was not reached: too few voters can hold a file. Nothing was registered. If
 * {@link FileReplication#awaitCopies} fails with this exception, the earlier put stands.
 */
public final class TooFewCopiesException extends IOException {
    private static final long serialVersionUID = 1L;

    private final transient String shortage;
    private final transient Map<NodeId, String> reasons;

    /**
     * Reports that {@code path} needs {@code needed} copies on voters, but only {@code had} can be made.
     * {@code reasons} may be empty; see {@link #reasons}.
     */
    public TooFewCopiesException(FilePath path, int needed, int had, Map<NodeId, String> reasons) {
        this(
                path + " needs " + needed + " copies on voters, but only " + had + " can be made" + text(reasons),
                "Nothing was registered. Put the file again when the members are back, or ask for fewer copies",
                reasons);
    }

    private TooFewCopiesException(String shortage, String outcome, Map<NodeId, String> reasons) {
        super(shortage + ". " + outcome);
        this.shortage = shortage;
        this.reasons = Map.copyOf(reasons);
    }

    /** Returns this failure as {@link FileReplication#awaitCopies} reports it. */
    @Internal
    public TooFewCopiesException afterPut() {
        return new TooFewCopiesException(shortage, "The earlier put stands", reasons);
    }

    private static String text(Map<NodeId, String> reasons) {
        return reasons.isEmpty()
                ? ""
                : reasons.entrySet().stream()
                        .map(reason -> reason.getKey() + ": " + reason.getValue())
                        .collect(Collectors.joining("; ", " (", ")"));
    }

    /** Returns, for each member that has failed or delayed a hold request, why it does not hold the file. */
    public Map<NodeId, String> reasons() {
        return reasons;
    }
}
