package io.filereplication;

import java.util.Locale;

/**
 * A member's response to a hold request, for one file.
 *
 * @param round the manifest round in which the member promised to hold the bytes; 0 without a promise, except for
 *     {@link #prefetching}
 * @param receivedBytes number of bytes that the member has; the file's size if it holds the file. See also
 *     {@link #queued}
 */
@Internal
public record HoldAnswer(State state, long round, long receivedBytes) {
    /** The numbers are part of the protocol. */
    public enum State {
        /** The bytes are durable on the member and are kept until the round is over. */
        HELD(0),
        /** The member is fetching the bytes. Repeat the request. */
        FETCHING(1),
        /** The member has not started to fetch the bytes. Repeat the request. */
        BUSY(2),
        /** The member's disk has too little free space for the file. */
        NO_ROOM(3),
        /** The member's filter excludes the file. */
        NOT_WANTED(4);

        private final int number;

        State(int number) {
            this.number = number;
        }

        public int number() {
            return number;
        }

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT).replace('_', ' ');
        }
    }

    /**
     * Stands in place of the round in a response that promises nothing, and says that the member reads
     * {@link FileToHold#expectedBytes}. The number is part of the protocol.
     */
    private static final long READS_EXPECTED_BYTES = 1;

    public static final HoldAnswer BUSY = new HoldAnswer(State.BUSY, 0, 0);

    public static final HoldAnswer NO_ROOM = new HoldAnswer(State.NO_ROOM, 0, 0);

    public static final HoldAnswer NOT_WANTED = new HoldAnswer(State.NOT_WANTED, 0, 0);

    public static HoldAnswer held(long round, long sizeBytes) {
        return new HoldAnswer(State.HELD, round, sizeBytes);
    }

    /**
     * The file waits behind others. The member makes progress as long as {@code allReceivedBytes}, its count for all
     * files, grows.
     */
    public static HoldAnswer queued(long allReceivedBytes) {
        return new HoldAnswer(State.BUSY, 0, allReceivedBytes);
    }

    public static HoldAnswer fetching(long receivedBytes) {
        return new HoldAnswer(State.FETCHING, 0, receivedBytes);
    }

    /** Accepts the offer of an upload. */
    public static HoldAnswer prefetching(long receivedBytes) {
        return new HoldAnswer(State.FETCHING, READS_EXPECTED_BYTES, receivedBytes);
    }

    /** Returns true for a response of {@link #prefetching}. */
    public boolean readsExpectedBytes() {
        return state == State.FETCHING && round == READS_EXPECTED_BYTES;
    }
}
