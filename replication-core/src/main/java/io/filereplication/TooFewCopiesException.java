package io.filereplication;

import java.io.IOException;
import java.util.Map;
import java.util.stream.Collectors;

/** The write quorum was not reached: too few voters can hold a file. Nothing was registered. */
public final class TooFewCopiesException extends IOException {
    private static final long serialVersionUID = 1L;

    private final transient Map<NodeId, String> reasons;

    public TooFewCopiesException(FilePath path, int needed, int had, Map<NodeId, String> reasons) {
        super(path + " needs " + needed + " copies on voters, but only " + had + " can be made"
                + text(reasons)
                + ". Nothing was registered. Put the file again when the members are back, or ask for fewer copies");
        this.reasons = Map.copyOf(reasons);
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
