package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/**
 * The versions that unfinished views need. A newer version does not cancel the pull of a pinned version, and the store
 * does not collect its bytes.
 *
 * <p>Thread-safe. Readers take no lock, because the apply thread is one of them.
 */
final class Pins {
    /** The files of each view, in path order. */
    private final List<List<FileEntry>> views = new CopyOnWriteArrayList<>();

    void add(List<FileEntry> files) {
        views.add(files);
    }

    @SuppressWarnings("ReferenceEquality") // removes by identity, because two views may have equal lists
    void remove(List<FileEntry> files) {
        views.removeIf(view -> view == files);
    }

    boolean has(FileEntry entry) {
        return !views.isEmpty()
                && at(entry.path()).stream().anyMatch(file -> file.version().equals(entry.version()));
    }

    /** The pinned versions of {@code path}. */
    List<FileEntry> at(FilePath path) {
        List<FileEntry> found = new ArrayList<>();
        for (List<FileEntry> view : views) {
            FileEntry file = search(view, path);
            if (file != null) {
                found.add(file);
            }
        }
        return found;
    }

    private static @Nullable FileEntry search(List<FileEntry> files, FilePath path) {
        int low = 0;
        int high = files.size() - 1;
        while (low <= high) {
            int middle = (low + high) >>> 1;
            int order = files.get(middle).path().compareTo(path);
            if (order == 0) {
                return files.get(middle);
            } else if (order < 0) {
                low = middle + 1;
            } else {
                high = middle - 1;
            }
        }
        return null;
    }
}
