package io.filereplication.status;

import java.util.Objects;

/** The result of a request to one member. Later versions may add results: treat an unknown one like {@link Silent}. */
public sealed interface MemberAnswer<T> {
    /** The member replied. */
    record Answered<T>(T said) implements MemberAnswer<T> {
        public Answered {
            Objects.requireNonNull(said, "said");
        }
    }

    /** The member did not reply in time, or this build does not understand the reply. */
    record Silent<T>(String reason) implements MemberAnswer<T> {
        public Silent {
            Objects.requireNonNull(reason, "reason");
        }
    }
}
