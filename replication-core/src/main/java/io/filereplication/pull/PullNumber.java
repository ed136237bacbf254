package io.filereplication.pull;

import java.util.Locale;

/**
 * The statistics that a puller reports, each with its meaning and alerting advice. Ages are in milliseconds, and points
 * in time are in milliseconds since the epoch. 1 means yes. Later versions may add constants.
 */
public enum PullNumber {
    MISSING(false, "Missing files on this node", "Investigate if it does not fall for minutes"),
    UNAVAILABLE(
            false,
            "Missing files that no current member has",
            "Page if it stays above 0: no member has the bytes any more"),
    MISSING_BYTES(false, "Total size of the missing files", ""),
    OLDEST_MISSING_AGE_MS(
            false,
            "How long the oldest missing file has been missing, 0 if none is",
            "Page if it exceeds both the time that readers can wait and the transfer time of the largest file"),
    WITHOUT_ROOM(
            false,
            "Missing files that do not fit on the disk; pulls of other files continue",
            "Page if it is above 0: free some disk space, and the pulls continue by themselves"),
    BLOCKED(
            false,
            "Complete files that cannot be published on this node's disk; other changes continue",
            "Page if it is above 0: status names the obstacle, for example a symbolic link; remove it, and the files appear"),
    PAUSED(false, "1 if this node's application has paused pulling", "Investigate if this is unintended"),
    QUEUE_DEPTH(false, "Pulls that wait for a worker or for verification", ""),
    IN_FLIGHT(false, "Pulls that a worker is processing", ""),
    PUBLISHING(false, "Complete files that are being published, or are next in line", ""),
    ENQUEUED(true, "Pulls added to the queue, after a registration, a scan or a request", ""),
    SKIPPED_SELF(true, "Registrations skipped because this node wrote the file and has it", ""),
    SKIPPED_LOCAL(true, "Files skipped because they were already here", ""),
    SKIPPED_DUPLICATE(true, "Files skipped because they were already queued or being pulled", ""),
    SKIPPED_UNWANTED(true, "Files skipped because the filter excludes them", ""),
    SUPERSEDED(true, "Pulls that ended because the file was replaced, deleted or excluded", ""),
    PULLED(true, "Files published here that other nodes wrote or sent", ""),
    PUBLISHED_LOCAL(true, "Files published here that this node put itself", ""),
    PULLED_BYTES(true, "Bytes received from peers", ""),
    FAILED(
            true,
            "Pulls that used up their normal attempts; they are retried with growing pauses",
            "Investigate if it grows: the log says why"),
    DEFERRED(true, "Pulls dropped because a queue was full; a later scan finds the files again", ""),
    CHECKSUM_MISMATCH(
            true,
            "Files that a member sent with a wrong checksum",
            "Investigate each one: the member has a corrupt copy, or memory or disk of this node is faulty"),
    PEER_LOOKUP_FAILURE(
            true,
            "Attempts that found no peer to ask",
            "Investigate if it grows after the start: no other member is known, or authentication with all of them fails"),
    FILE_NOT_ON_PEER(true, "Responses in which a peer said that it does not have the file", ""),
    UNREACHABLE(
            true,
            "Fetches that failed because the peer was unreachable or the connection broke",
            "Investigate if it grows while all members are up"),
    BAD_OFFSET_SERVER(true, "Partial files that a peer rejected, so that the fetch starts again from zero", ""),
    AUTH_FAILURE(
            true,
            "Fetches that failed authentication",
            "Page if it grows outside a rotation: a secret is wrong, or somebody tampers with the connection"),
    STORAGE_FAILURE(
            true,
            "Failures of this node's storage, including a full disk",
            "Page if it grows: the disk is full or failing"),
    RESUMED(true, "Fetches that continued a partial file", ""),
    RESUMED_BYTES(true, "Bytes that resumed fetches did not need to transfer again", ""),
    REROUTED(true, "Files whose fetch left a slow relay, or returned to a nearer one", ""),
    CATCH_UP_STARTED_AT(false, "Time when the latest scan started, 0 if there was none", ""),
    CATCH_UP_COMPLETED_AT(
            false,
            "Time when a scan last finished, 0 if none has",
            "Investigate if it is older than three times file.replication.catch-up.interval"),
    CATCH_UP_SCANS(true, "Finished scans; a scan compares the manifest with this node's files", ""),
    CATCH_UP_ENTRIES_SCANNED(false, "Manifest entries that the latest scan has checked", ""),
    CATCH_UP_ENQUEUED(false, "Missing files that the latest scan has queued", ""),
    CATCH_UP_SKIPPED(false, "Files that the latest scan skipped: already here, excluded or being pulled", ""),
    CATCH_UP_IN_FLIGHT(false, "Queued and running pulls that readiness waits for", ""),
    CATCH_UP_FAILED(false, "Failed pulls that readiness waits for", ""),
    CATCH_UP_DEFERRED(
            false, "Missing files dropped from the queue since the latest scan started; the next scan finds them", ""),
    AVAILABLE_INDEX(
            false, "Log index up to which this node has every wanted file that any member has, -1 if unknown", "");

    private final boolean onlyGrows;
    private final String meaning;
    private final String act;

    PullNumber(boolean onlyGrows, String meaning, String act) {
        this.onlyGrows = onlyGrows;
        this.meaning = meaning;
        this.act = act;
    }

    /** The name in statistics, metrics and documents: the constant's name in lower case. */
    public String documentedName() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Returns true for a counter, which only grows during the life of the process, and false for a gauge. */
    public boolean onlyGrows() {
        return onlyGrows;
    }

    /** The description of this statistic, as one sentence without a full stop. */
    public String meaning() {
        return meaning;
    }

    /** When an operator should investigate or be paged, and why; empty if never. */
    public String act() {
        return act;
    }
}
