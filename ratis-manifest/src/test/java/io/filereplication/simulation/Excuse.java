package io.filereplication.simulation;

import io.filereplication.CheckCounts;

/**
 * The reasons for which a {@link Check} accepts a result that it would otherwise reject. If such a result limits a
 * guarantee, docs/concepts.md or docs/internals/edge-cases.md must state it.
 */
enum Excuse {
    // Paths and readers.

    /** The bytes rotted at a path. A move or a power loss can bring them to a path without a hash. */
    PUBLISHED_FILE_HAD_ROTTED(Check.PATH_GETS_REGISTERED_BYTES),
    /** The workload has damaged or placed the file. */
    DAMAGED_BEFORE_RESTART(Check.RESTART_SHOWS_REGISTERED_BYTES),
    /** The file was registered in a log that is lost. */
    FILE_OF_LOST_LOG(Check.RESTART_SHOWS_REGISTERED_BYTES),
    /** The application has placed the newer file, and the node still publishes earlier changes of the path. */
    PLACED_AHEAD_OF_LOG(Check.PATH_NEVER_GOES_BACK),
    /** An unfinished change needs the version. {@link CheckingReader} checks that change. */
    VERSION_OF_UNFINISHED_CHANGE(Check.PUBLISHED_VERSION_IS_CURRENT),
    /** The manifest or an unfinished change had the version when the switch began. */
    VERSION_ENDED_DURING_SWITCH(Check.PUBLISHED_VERSION_IS_CURRENT),
    /** A snapshot or a full disk has made the puller forget the change, whose switch continues. */
    VERSION_OF_ABANDONED_CHANGE(Check.PUBLISHED_VERSION_IS_CURRENT),
    /** Without hard links, a path is empty while its file is replaced. */
    REPLACED_WITHOUT_LINKS(Check.REGISTERED_PATH_KEEPS_FILE),
    /** An unfinished change removes or replaces the file. */
    REMOVED_BY_UNFINISHED_CHANGE(Check.REGISTERED_PATH_KEEPS_FILE),
    /** A snapshot or a full disk has made the puller forget such a change. */
    REMOVED_BY_ABANDONED_CHANGE(Check.REGISTERED_PATH_KEEPS_FILE),
    /** The new history has a file above or below the path. */
    FILE_WAS_IN_THE_WAY(Check.FILE_OF_OTHER_HISTORY_STAYS),
    /** The application has placed the file, or a fault has kept it out of the journal. */
    JOURNAL_LACKS_FILE(Check.OWN_FILE_IS_NOT_FOREIGN),
    /** A start hashes nothing, and the disk has failed to record the file's new inode. */
    MOVED_TO_FAILING_DISK(Check.OWN_FILE_IS_NOT_FOREIGN),
    /** A compaction skips a directory that it cannot read. */
    DIRECTORY_WAS_UNREADABLE(Check.NAMES_ARE_DURABLE_AT_COMPACTION),
    /** Old files may make space for new ones. This excuse and the next four skip the check. */
    DISK_WAS_FULL(Check.CHANGE_APPEARS_AT_ONCE),
    /** If the disk rejects a name, the rest of that change comes later. */
    DISK_FAILED(Check.CHANGE_APPEARS_AT_ONCE),
    /** After a minute of catching up, files appear one by one. */
    CATCH_UP_TIMED_OUT(Check.CHANGE_APPEARS_AT_ONCE),
    /** The puller reports a problem, for example that it removes no files of another history. */
    PULLER_HAS_PROBLEM(Check.CHANGE_APPEARS_AT_ONCE),
    /** A node that catches up has no earlier state to preserve. */
    NO_OLD_FILES_TO_SHOW(Check.CHANGE_APPEARS_AT_ONCE),
    /** The reader has used a link, or the file has no checksums. */
    READ_OF_ROTTEN_FILE(Check.READER_GETS_REGISTERED_BYTES),

    // Copies, and the rule that the hash of an earlier put never counts.

    /** The workload has damaged a holder's copy. {@link Check#QUORUM_AT_ACKNOWLEDGEMENT} also checks when. */
    HOLDER_DAMAGED_BEFORE_COMMIT(Check.QUORUM_AT_COMMIT),
    /** The damage may have come after the holder's hash. */
    HOLDER_DAMAGED_DURING_PUT(Check.QUORUM_AT_ACKNOWLEDGEMENT),
    /** A holder need not hash a registered file for a move or a copy. */
    HOLDER_TRUSTED_REGISTERED_FILE(Check.QUORUM_AT_ACKNOWLEDGEMENT),
    /** The workload has damaged a file of the node that reports the copy. */
    UNNOTICED_DAMAGE(Check.REPORTED_COPY_IS_INTACT),
    /** The damage may have come after the hash. */
    DAMAGED_DURING_RESTORE(Check.RESTORE_TAKES_INTACT_BYTES),
    /** The node does not know yet that it needs the kept file. */
    PUBLISHED_FILE_WAS_DAMAGED(Check.NEEDED_KEPT_FILE_STAYS),
    /** The entry was applied after the collection had begun. */
    REGISTERED_DURING_COLLECTION(Check.NEEDED_KEPT_FILE_STAYS),

    /** The workload has corrupted a file or a message. */
    BYTES_WERE_CORRUPTED(Check.HEALTHY_BYTES_MATCH),
    /** The bad file is the one at the path. The node also has a kept copy, which it must hash before it denies it. */
    KEPT_COPY_MAY_BE_INTACT(Check.BAD_COPY_IS_NOT_OFFERED),

    // Calls.

    /**
     * The application has not stopped writing, as a drain requires: the log still decided its changes at the timeout.
     */
    NODE_KEPT_WRITING(Check.DRAIN_FINISHES),

    // Pulls and readiness.

    /** The workload has damaged or removed the file, and the node may not know that yet. */
    CAUGHT_UP_WITH_DAMAGE(Check.CAUGHT_UP_NODE_HAS_FILE),
    /** The same for {@code hasEveryFileUpTo}. */
    EXCUSED_WITH_DAMAGE(Check.EXCUSED_FILE_IS_ON_NO_MEMBER),
    /** The status says that a holder has run without its volume, so no change gives up that holder's disk. */
    DENIED_ON_UNCONFIRMED_ROOT(Check.EXCUSED_FILE_IS_ON_NO_MEMBER),
    /** The disk has failed since the chunks were verified. */
    PARTIAL_FILE_IN_DOUBT(Check.FETCH_RESUMES),
    /** A fetch, a hold request or the probe of a relay has failed for each other peer. */
    OTHER_PEERS_FAILED_TOO(Check.HEALTHY_PEER_IS_FIRST),
    /** A file that was registered in place has its path before the node has applied its entry. */
    PLACED_FILE_NOT_APPLIED(Check.NODE_WITH_FAILED_LOG_SERVES),

    // The end of the faults.

    /** If the disk reports a failure but has moved a file, only the next process finds the file. */
    LEFTOVER_NEEDS_RESTART(Check.CLUSTER_COMES_TO_REST),
    /** Without periodic scans, an operator must start the scan that repeats a failed delete. */
    FAILED_DELETE_NEEDS_SCAN(Check.CLUSTER_COMES_TO_REST),
    /** The store removes no file that it has not published, and no pull repairs a path that the filter excludes. */
    PLACED_OVER_UNWANTED_FILE(Check.CLUSTER_COMES_TO_REST),

    // Stalls.

    /** The put has met the longer limit that applies beside a slow disk, a stuck relay or a forgotten connection. */
    PUT_WAITED_FOR_FAULT(Check.PUT_IS_ACKNOWLEDGED_IN_TIME),
    /** Nothing is stale before the first commit, which may wait for the slow member. */
    HOT_FILE_WAS_NOT_COMMITTED(Check.HOT_FILE_AGE_IS_REPORTED),

    // The trash.

    /** A request to empty the trash covered the path, and had not ended everywhere before the loss. */
    TRASH_WAS_EMPTIED(Check.TRASH_HAS_LOST_VERSION),
    /** A node has reported since the put that files left its trash early. */
    TRASH_WAS_FULL(Check.TRASH_HAS_LOST_VERSION),
    /** A node has lost its journal since the put. */
    JOURNAL_WAS_LOST(Check.TRASH_HAS_LOST_VERSION),
    /** The workload has damaged a file of this path, or a hard link to the version. */
    LOST_VERSION_WAS_DAMAGED(Check.TRASH_HAS_LOST_VERSION),
    /** After a snapshot, an equal file with the same creation time looks like the target of a move. */
    SNAPSHOT_SUGGESTS_MOVE(Check.TRASH_HAS_LOST_VERSION),
    /** No node has published the version, and a snapshot has hidden its loss from each holder. */
    SNAPSHOT_HID_LOSS(Check.TRASH_HAS_LOST_VERSION),
    /** A change of members does not move the trash. */
    TRASH_LEFT_WITH_MEMBER(Check.TRASH_HAS_LOST_VERSION),
    /** A listing skips a part of the trash that it cannot read. */
    LISTING_MET_DISK_FAULT(Check.LISTINGS_OF_TRASH_AGREE),
    /** Without hard links, a restore renames its file, and a listing may miss it meanwhile. */
    RESTORE_RENAMED_FILE(Check.LISTINGS_OF_TRASH_AGREE),
    /** The bytes arrived while the collector waited for the end of the round. */
    GARBAGE_CAME_AFTER_SEARCH(Check.GARBAGE_GOES_BEFORE_TRASH),
    /** Such bytes stay until the next scan, because they may belong to a change that is under way. */
    PUT_AGAIN_AFTER_SHORTAGE(Check.GARBAGE_GOES_BEFORE_TRASH),
    /** A put of these bytes is running, or has just ended without an outcome. */
    EQUAL_PUT_IS_OPEN(Check.GARBAGE_GOES_BEFORE_TRASH),
    /** A node that closes rejects its running puts before they have released their bytes. */
    PUT_WAS_ABORTED_BY_CLOSE(Check.GARBAGE_GOES_BEFORE_TRASH),
    /** The failed put has replaced the bytes of a lost file. */
    GARBAGE_IS_LOST_VERSION(Check.GARBAGE_GOES_BEFORE_TRASH),
    /** The deletion would free nothing. */
    GARBAGE_HAS_OTHER_NAME(Check.GARBAGE_GOES_BEFORE_TRASH),

    // Followed views.

    /** A file that nobody can supply any more stops the views. */
    VIEW_AWAITS_DAMAGED_FILE(Check.FOLLOWED_VIEW_IS_CURRENT),
    /** A view consists of hard links, so it shows damage that has left the file's size and time unchanged. */
    VIEW_SHOWS_SILENT_DAMAGE(Check.VIEW_HAS_REGISTERED_BYTES),

    // Changes of members.

    /** The workload has damaged or removed copies, and enough voters would have the file otherwise. */
    COPY_WAS_DAMAGED(Check.EARLIER_FILE_HAS_NEEDED_COPIES),
    /** The workload has destroyed the last copy since the round ended. */
    LAST_COPY_WENT_DURING_CHANGE(Check.EARLIER_FILE_HAS_NEEDED_COPIES),
    /** A remaining voter has denied the file while its volume was not mounted, and keeps its copy there. */
    FILE_WAS_ON_UNMOUNTED_VOLUME(Check.EARLIER_FILE_HAS_NEEDED_COPIES),
    /** The workload has destroyed a copy, or the disk that had it. */
    COPY_WAS_DESTROYED(Check.REMOVAL_LEAVES_A_COPY),
    /** The leaving voter has put a single copy, because it was silent or had restarted since the last notice. */
    NOTICE_WAS_MISSED(Check.REMOVAL_LEAVES_A_COPY),
    ;

    private final Check check;

    Excuse(Check check) {
        this.check = check;
    }

    static CheckCounts<Check, Excuse> newCounts() {
        return new CheckCounts<>(Check.values(), values(), excuse -> excuse.check);
    }
}
