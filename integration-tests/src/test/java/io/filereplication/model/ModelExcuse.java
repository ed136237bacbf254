package io.filereplication.model;

import io.filereplication.CheckCounts;

/**
 * The reasons for which a {@link ModelCheck} accepts a second result. If that limits a guarantee, docs/concepts.md or
 * docs/internals/edge-cases.md must state it.
 */
enum ModelExcuse {
    // Steps.

    /** A command may skip a file that is already registered, although too few nodes want it. */
    UNCHANGED_FILE_NEEDS_NO_COPIES(ModelCheck.INVALID_STEP_IS_REJECTED),
    /** The node need not have an intact source for the copy, but happens to have the bytes. */
    NODE_STILL_HAD_SOURCE(ModelCheck.INVALID_STEP_IS_REJECTED),
    /** The version is damaged, or need not be in this trash. */
    RESTORE_OF_UNCERTAIN_VERSION(ModelCheck.VALID_STEP_IS_DONE),
    /** The model does not know where the folders of S3 are, but they too must not be copied into their source. */
    FOLDER_INSIDE_SOURCE(ModelCheck.VALID_STEP_IS_DONE),

    // Files.

    /** The node has not noticed the damage yet. A move takes such damage to the new path. */
    UNNOTICED_DAMAGE(ModelCheck.DISK),
    /** The filter excludes the file, and the node has dropped a damaged or outdated copy. */
    UNWANTED_COPY_IS_GONE(ModelCheck.DISK),

    // The trash.

    /** The node drops a damaged version when it notices the damage. */
    VERSION_WAS_DAMAGED(ModelCheck.TRASH_HAS_LOST_VERSION),
    /** A restore or a sync has put the same content at another path. */
    DELETE_MAY_BE_MOVE(ModelCheck.TRASH_HAS_LOST_VERSION),
    /** The filter began to exclude the file while the node was stopped. */
    EXCLUDED_WHILE_STOPPED(ModelCheck.TRASH_HAS_LOST_VERSION),
    /** The version has returned to its path, which takes it out of the trash. */
    VERSION_WAS_REGISTERED_AGAIN(ModelCheck.TRASH_HAS_LOST_VERSION),
    /** The node was stopped or excludes the target, or the move has left fewer files with this content. */
    MOVE_WAS_NOT_RECOGNIZED(ModelCheck.TRASH_HAS_NO_OTHER_VERSION),
    /** The node got the version while it caught up, or still kept its bytes from an earlier put. */
    VERSION_HAS_PASSED(ModelCheck.TRASH_HAS_NO_OTHER_VERSION),
    /** The attributes changed while the node was stopped or did not want the file. */
    ATTRIBUTES_WERE_MISSED(ModelCheck.TRASH_HAS_LAST_ATTRIBUTES),
    /** The path has lost this content several times, and the newest copy need not be in the trash. */
    OLDER_DUPLICATE_IS_LISTED(ModelCheck.TRASH_HAS_LAST_ATTRIBUTES);

    final ModelCheck check;

    ModelExcuse(ModelCheck check) {
        this.check = check;
    }

    static CheckCounts<ModelCheck, ModelExcuse> newCounts() {
        return new CheckCounts<>(ModelCheck.values(), values(), excuse -> excuse.check);
    }
}
