package io.filereplication;

import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.UUID;

/** The id of a Raft group. Each group has its own log and manifest. */
public record GroupId(UUID value) {
    /** Parses the text form of a UUID. */
    public static GroupId of(String uuid) {
        return new GroupId(UUID.fromString(uuid));
    }

    /**
     * Returns the id that members use when they exchange the snapshots of this group's state machine. Such messages
     * have their own sessions and never reach the server of the group's files.
     */
    public GroupId ofSnapshots() {
        return new GroupId(UUID.nameUUIDFromBytes(("snapshots of " + value).getBytes(StandardCharsets.UTF_8)));
    }

    /** The name that Ratis writes in its logs: {@code group-} and the last twelve digits. */
    public String shortName() {
        String digits = value.toString().toUpperCase(Locale.ROOT);
        return "group-" + digits.substring(digits.lastIndexOf('-') + 1);
    }

    @Override
    public String toString() {
        return value.toString();
    }
}
