package io.filereplication.simulation;

/** The checks of the simulation, which {@link World#counts()} counts. */
enum Check {
    // The trash.
    TRASH_HAS_LOST_VERSION,

    // Followed views.
    FOLLOWED_VIEW_IS_CURRENT,
}
