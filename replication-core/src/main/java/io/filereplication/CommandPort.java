package io.filereplication;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.time.Duration;

/** Carries the commands of {@code OneWriter} from any member to the writer on the leader. Thread-safe. */
@Internal
public interface CommandPort {
    /** The largest command, and the largest reply. With the longest prefix, a command fits into one request. */
    int MAX_BYTES = 1_000_000;

    /**
     * Passes the commands for {@code prefix} to {@code receiver} from now on. Idempotent, and never blocks.
     *
     * @param instance as in {@link Leadership#isLeader}
     */
    void addReceiver(String instance, String prefix, Receiver receiver);

    /** Ends {@link #addReceiver}, unless another receiver has replaced this one. */
    void removeReceiver(String instance, String prefix, Receiver receiver);

    /**
     * Sends the command to the leader at most once. Blocks until the reply, or shortly beyond the command's timeout.
     */
    Reply send(Command command) throws IOException, InterruptedException;

    /**
     * One attempt to apply a command.
     *
     * @param prefix names the writer
     * @param timeout how long the sender waits for the reply
     */
    @Internal
    @SuppressWarnings("ArrayRecordComponent") // never compared
    record Command(String prefix, byte[] bytes, Attempt attempt, Duration timeout) {}

    /** The order is part of the protocol. */
    @Internal
    enum Attempt {
        FIRST,
        /** An earlier attempt was not applied. */
        REPEATED,
        /** Has no bytes and no effect. The outcome is {@link Outcome#APPLIED} if the writer takes commands. */
        PROBE
    }

    /** The order is part of the protocol. */
    @Internal
    enum Outcome {
        /** The command may have taken effect, or may still do so. */
        UNKNOWN,
        /** The command is committed. */
        APPLIED,
        /** This attempt had no effect and never will have one. Only this outcome allows another attempt. */
        NOT_APPLIED,
        /** The handler has refused the command. */
        UNCHANGED,
        /** The handler does not know the command. */
        UNKNOWN_COMMAND,
        /** The handler has thrown, so the command had no effect. */
        INVALID,
        /** The command had no effect, and another attempt would fail in the same way. */
        FAILED
    }

    /**
     * The end of one attempt.
     *
     * @param bytes the result of an applied command, and otherwise the reason in UTF-8
     */
    @Internal
    @SuppressWarnings("ArrayRecordComponent") // never compared
    record Reply(Outcome outcome, byte[] bytes) {
        private static final int MAX_REASON_CHARS = 10_000;

        public static Reply of(Outcome outcome, String reason) {
            String start = reason.substring(0, Math.min(reason.length(), MAX_REASON_CHARS));
            return new Reply(outcome, start.getBytes(UTF_8));
        }

        public static Reply noWriter(Object leader, String prefix) {
            return of(Outcome.NOT_APPLIED, leader + " runs no writer for " + prefix);
        }

        public String reason() {
            return new String(bytes, UTF_8);
        }
    }

    /** The writer's end. */
    @Internal
    @FunctionalInterface
    interface Receiver {
        /**
         * Blocks until the outcome is known, or at most for the command's timeout.
         *
         * @param keepAlive is called once a second. Its exception ends the wait
         */
        Reply receive(Command command, KeepAlive keepAlive) throws IOException, InterruptedException;
    }

    /** Tells the sender that its command still waits. */
    @Internal
    @FunctionalInterface
    interface KeepAlive {
        /** For a sender in this process. */
        KeepAlive NONE = () -> {};

        void send() throws IOException;
    }
}
