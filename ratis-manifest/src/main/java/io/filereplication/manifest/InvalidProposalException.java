package io.filereplication.manifest;

import java.io.IOException;

/** A proposal was rejected before it reached the log. It had no effect, and a retry would be rejected too. */
public final class InvalidProposalException extends IOException {
    private static final long serialVersionUID = 1L;

    /** Takes a single string, so that Ratis can recreate the exception on the client's side. */
    public InvalidProposalException(String message) {
        super(message);
    }
}
