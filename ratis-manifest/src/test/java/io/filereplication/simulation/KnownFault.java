package io.filereplication.simulation;

import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The faults of the product that the simulation finds and that are not fixed yet. Their violations do not fail a seed. Each has a line in
 * docs/internals/failures.md. {@link KnownFaultsTest} fails once a fault is no longer found, so a fix must remove its constant.
 */
enum KnownFault {
    ACKNOWLEDGED_WITHOUT_BYTES(
            "lacks the bytes that an equal put had published before the application replaced them", 241),
    REGISTRATION_DELETES_A_KEPT_FILE("in which it was promised, to make room for a link", 415),
    REPLACED_VERSION_IS_IN_NO_TRASH(
            "was replaced before any node had published it, and is in no trash|has skipped it with a snapshot", 155),
    EQUAL_FILE_IS_TAKEN_FOR_A_MOVE("and is in no trash, because an equal file of the same age has another path", 209),
    REJECTED_PUTS_EMPTY_THE_TRASH("the trash gave way while the bytes of a failed put stayed", 236),
    EMPTIED_VERSION_RETURNS(
            "is in the trash again after it was emptied, because a failed put has brought its bytes", 198),
    INTERRUPT_DELETES_DIGESTS("after an interrupted put of equal bytes", 54),
    DIGESTS_LEAK("the digests of a content stay after its last file is gone", 280),
    FAILED_RENAME_SHARES_AN_INODE("share an inode after a failed rename", 1);

    /** The seed with which {@link KnownFaultsTest} found the fault last time. Its search begins there. */
    final long seed;

    private final String complaint;

    KnownFault(String complaint, long seed) {
        this.complaint = complaint;
        this.seed = seed;
    }

    /** True if a file is gone, so that other violations would follow. */
    boolean endsSeed() {
        return this == ACKNOWLEDGED_WITHOUT_BYTES || this == REGISTRATION_DELETES_A_KEPT_FILE;
    }

    /** The words of the checkers, a regular expression. */
    String complaint() {
        return complaint;
    }

    static Optional<KnownFault> of(String violation) {
        return Stream.of(values())
                .filter(fault ->
                        Pattern.compile(fault.complaint).matcher(violation).find())
                .findFirst();
    }
}
