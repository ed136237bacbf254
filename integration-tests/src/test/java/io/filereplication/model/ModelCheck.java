package io.filereplication.model;

/** The comparisons of the nodes with the model, which a campaign counts. */
enum ModelCheck {
    // Steps.
    INVALID_STEP_IS_REJECTED,
    VALID_STEP_IS_DONE,

    // Files.
    READINESS,
    MANIFEST,
    DISK,
    INTACT_COPIES,
    BACKUPS,
    S3_LISTING,
    S3_OBJECT,

    // The trash.
    TRASH_HAS_LOST_VERSION,
    TRASH_HAS_NO_OTHER_VERSION,
    TRASH_HAS_LAST_ATTRIBUTES,
    TRASH_IS_IN_ORDER,
    TRASH_HAS_NO_HIDDEN_FILE,
    TRASH_HAS_NO_SURPLUS_BYTES,
    KEPT_FILES_ARE_COLLECTED,
}
