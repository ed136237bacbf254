package io.filereplication.simulation;

/** The ways in which a member of a {@link Spread} fails while others fetch from it. */
enum RelayFault {
    /** Its link has a tenth of the rate. */
    SLOW,
    /** An operator has paused its pulls. */
    PAUSED,
    /** Its process gets no processor time. */
    FROZEN,
    /** Its disk is full. */
    FULL,
    /** Its process is killed. */
    DEAD,
    /** It reaches nobody, and no connection is reset. */
    CUT_OFF,
    /** Its disk returns wrong bytes. */
    WRONG_BYTES,
    /** It fetches from the origin and serves only complete files, as builds without relays do. */
    OLD_BUILD,
    /** Its disk rejects every write. */
    READ_ONLY
}
