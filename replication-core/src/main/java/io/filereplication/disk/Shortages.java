package io.filereplication.disk;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Objects;

/**
 * Recognizes the errors of a full disk and of too many open files. Java does not reveal the number of an error, so only
 * the text of the C library identifies it. This class knows the English texts of glibc, musl and macOS, and learns the
 * text for a full disk in the language of this process.
 */
public final class Shortages {
    private static final String NO_SPACE = "No space left";
    /** On Linux, each write to this device fails for lack of space. */
    private static final Path FULL_DEVICE = Path.of("/dev/full");

    private static final List<String> SPACE =
            List.of(NO_SPACE, translatedNoSpace(), "quota exceeded", "Quota exceeded");
    private static final List<String> DESCRIPTORS = List.of("Too many open files", "No file descriptors available");

    private Shortages() {}

    /** Initializes this class, which needs a file descriptor. The process may have none left when an error occurs. */
    static void load() {}

    /** Returns true if {@code failure} reports a lack of bytes, inodes or quota. */
    public static boolean isOfSpace(Throwable failure) {
        return SPACE.stream().anyMatch(reason(failure)::contains);
    }

    public static boolean isOfDescriptors(Throwable failure) {
        return DESCRIPTORS.stream().anyMatch(reason(failure)::contains);
    }

    /** Omits the file's name if possible, because a name can contain any text. */
    private static String reason(Throwable failure) {
        String reason = failure instanceof FileSystemException named ? named.getReason() : failure.getMessage();
        return Objects.requireNonNullElse(reason, "");
    }

    private static String translatedNoSpace() {
        try (OutputStream full = Files.newOutputStream(FULL_DEVICE, StandardOpenOption.WRITE)) {
            full.write(0);
            return NO_SPACE;
        } catch (FileSystemException cannotOpen) {
            return NO_SPACE;
        } catch (IOException e) {
            return Objects.requireNonNullElse(e.getMessage(), NO_SPACE);
        }
    }
}
