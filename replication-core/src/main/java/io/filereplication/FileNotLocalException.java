package io.filereplication;

import java.io.IOException;

/**
 * The file is registered, but this node does not have its bytes yet or is still verifying them. Wait with
 * {@code awaitLocal}.
 */
public final class FileNotLocalException extends IOException {
    private static final long serialVersionUID = 1L;

    public FileNotLocalException(FileVersion version, String why) {
        super(version + " is registered but not readable here: " + why);
    }
}
