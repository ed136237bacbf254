package io.filereplication;

import java.util.Objects;

/**
 * A file that is about to be registered. Its origin first sends it to other nodes in a hold request. Not for programs.
 *
 * @param sha256 digest of the whole file
 * @param attributes input for the filters of the other nodes
 */
public record FileToHold(FilePath path, Sha256 sha256, long sizeBytes, Attributes attributes) {
    public FileToHold {
        Objects.requireNonNull(path, "path");
        Objects.requireNonNull(sha256, "sha256");
        Objects.requireNonNull(attributes, "attributes");
        if (sizeBytes < 0) {
            throw new IllegalArgumentException("Size " + sizeBytes + " of " + path + " is negative");
        }
    }
}
