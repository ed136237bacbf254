package example.failover;

import io.filereplication.ChangeRefusedException;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.failover.OneWriter;
import java.util.concurrent.Callable;

/**
 * The reply to a {@link Request}.
 *
 * @param text the result or the failure
 */
record Outcome(Status status, String text) {
    enum Status {
        ACKNOWLEDGED,
        NOT_WRITER,
        NOT_APPLIED,
        UNKNOWN,
        /** An exception that the library does not document. */
        UNEXPECTED
    }

    static Outcome of(Callable<?> call) {
        try {
            return new Outcome(Status.ACKNOWLEDGED, String.valueOf(call.call()));
        } catch (Exception e) {
            Status status = switch (e) {
                case OneWriter.NotWriterException _ -> Status.NOT_WRITER;
                case OneWriter.UnchangedException _, ChangeRefusedException _ -> Status.NOT_APPLIED;
                case OutcomeUnknownException _ -> Status.UNKNOWN;
                // SqliteDatabase throws the transaction's own exception after the rollback.
                default -> e.toString().contains(Request.PLANNED) ? Status.NOT_APPLIED : Status.UNEXPECTED;
            };
            return new Outcome(status, e.toString());
        }
    }

    static Outcome parse(String text) {
        String[] words = text.split(" ", 2);
        return new Outcome(Status.valueOf(words[0]), words[1]);
    }

    boolean isAcknowledged() {
        return status == Status.ACKNOWLEDGED;
    }

    boolean mayBeApplied() {
        return status == Status.ACKNOWLEDGED || status == Status.UNKNOWN;
    }

    @Override
    public String toString() {
        return status + " " + text;
    }
}
