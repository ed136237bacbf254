package io.filereplication;

import java.util.Objects;

/**
 * Identifies one content of one path within a group. Two entries with the same version have the same digest and size.
 * For the same path, a later {@code contentLsn} replaces an earlier one.
 */
public record FileVersion(FilePath path, Lsn contentLsn) {
    public FileVersion {
        Objects.requireNonNull(path, "path");
        Objects.requireNonNull(contentLsn, "contentLsn");
    }

    @Override
    public String toString() {
        return path + "@" + contentLsn;
    }
}
