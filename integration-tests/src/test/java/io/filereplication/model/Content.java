package io.filereplication.model;

import java.util.Arrays;
import java.util.Random;

/**
 * The contents of files. Each has another size, so a damaged file is still recognized. Nodes reuse contents of more
 * than 1 MiB.
 */
enum Content {
    EMPTY(0),
    A(10),
    B(20),
    C(70_000),
    LARGE_A((1 << 20) + 1),
    LARGE_B((1 << 20) + 2),
    /** Has two parts in an upload. */
    HUGE((5 << 20) + 3);

    @SuppressWarnings("ImmutableEnumChecker") // Nobody writes to it.
    private final byte[] bytes;

    Content(int size) {
        bytes = new byte[size];
        new Random(size).nextBytes(bytes);
    }

    byte[] bytes() {
        return bytes;
    }

    boolean isLarge() {
        return bytes.length > 1 << 20;
    }

    String damaged() {
        return "damaged " + this;
    }

    static Content ofSize(long sizeBytes) {
        return Arrays.stream(values())
                .filter(content -> content.bytes.length == sizeBytes)
                .findAny()
                .orElseThrow(() -> new AssertionError("No step has put " + sizeBytes + " bytes"));
    }

    /** Returns the name of the content, such as {@code A} or {@code damaged A}. */
    static String describe(byte[] found) {
        for (Content content : values()) {
            if (content.bytes.length == found.length) {
                return Arrays.equals(content.bytes, found) ? content.name() : content.damaged();
            }
        }
        return found.length + " unknown bytes";
    }
}
