package io.filereplication.operator;

import java.util.Comparator;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A part of a machine's disk that can be lost or rolled back. */
enum Part {
    SEGMENTS("raft/[^/]+/current/log_.*"),
    NEWEST_SEGMENT("raft/[^/]+/current/log_(?:inprogress_)?(\\d+).*"),
    RAFT_META("raft/[^/]+/current/raft-meta"),
    RAFT_CONFIGURATION("raft/[^/]+/current/raft-meta\\.conf"),
    SNAPSHOTS("raft/[^/]+/sm/.*"),
    RAFT_DIRECTORY("raft/.*"),
    PUBLISHED_FILES("files/[^.].*"),
    JOURNAL("files/\\.filereplication/journal-.*"),
    STORAGE_ROOT("files/.*"),
    EVERYTHING("(raft|files)/.*");

    private final Pattern names;

    Part(String names) {
        this.names = Pattern.compile(names);
    }

    /** Selects the names of this part on a disk that looks like {@code present}. */
    Predicate<String> in(DiskImage present) {
        if (this != NEWEST_SEGMENT) {
            return names.asMatchPredicate();
        }
        String newest = present.items().keySet().stream()
                .map(names::matcher)
                .filter(Matcher::matches)
                .max(Comparator.comparingLong(segment -> Long.parseLong(segment.group(1))))
                .map(Matcher::group)
                .orElse("");
        return newest::equals;
    }

    boolean touchesRaftDirectory() {
        return this != PUBLISHED_FILES && this != JOURNAL && this != STORAGE_ROOT;
    }

    boolean touchesStorageRoot() {
        return this == EVERYTHING || !touchesRaftDirectory();
    }

    /** The storage root records how far the Raft log was. */
    boolean touchesRecordOfLog() {
        return this == STORAGE_ROOT || this == EVERYTHING;
    }
}
