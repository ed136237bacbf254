package io.filereplication.node.control;

import io.filereplication.node.control.proto.ControlProtocol.FindingProto;
import java.util.Arrays;

/** The result of a change for a path that it does not register. The wire names never change. */
public enum PathOutcome {
    REMOVED("removed"),
    /** The path to delete was not registered. */
    ABSENT("absent"),
    /** This node has no deleted file to restore. */
    NOT_KEPT("not kept"),
    /** The file to restore is damaged in the backup. */
    DAMAGED("damaged");

    private final String wireName;

    PathOutcome(String wireName) {
        this.wireName = wireName;
    }

    public String wireName() {
        return wireName;
    }

    /** Returns {@link #ABSENT} for an outcome that this build does not know. */
    public static PathOutcome of(FindingProto finding) {
        return Arrays.stream(values())
                .filter(outcome -> outcome.wireName.equals(finding.getOutcome()))
                .findFirst()
                .orElse(ABSENT);
    }
}
