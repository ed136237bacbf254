package io.filereplication.log;

import java.io.IOException;
import java.nio.file.FileSystemException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Formats an exception for use in a human-readable message: one line, without Java class names. Never append a
 * {@link Throwable} to a message.
 *
 * <pre>
 *   CompletionException(IOException("n2 is busy"))     n2 is busy
 *   AccessDeniedException("/data")                     /data: access denied
 *   ClosedChannelException()                           closed channel
 * </pre>
 */
public final class Reasons {
    /** Causes can form a cycle. */
    private static final int MAX_CAUSES = 32;
    /** A wrapper without a message of its own copies the class name of its cause. */
    private static final Pattern CLASS_NAME =
            Pattern.compile("\\b(?:[a-z]\\w*+\\.){2,12}[A-Z][\\w$]*(?:Exception|Error): ");
    /** Netty prefixes its messages with the system call: {@code finishConnect(..) failed with error(-111): }. */
    private static final Pattern SYSTEM_CALL = Pattern.compile("^\\w+\\(\\.\\.\\) failed[^:]*: ");

    private Reasons() {}

    /** Returns the message of the outermost failure that has one of its own. */
    public static String of(@Nullable Throwable failure) {
        if (failure == null) {
            return "no reason is known";
        }
        return text(causes(failure).stream()
                .filter(cause -> !repeatsItsCause(cause))
                .findFirst()
                .orElse(failure));
    }

    /**
     * Returns the message of the innermost cause. For failures from Ratis, whose own messages describe requests and
     * retries.
     */
    public static String ofRoot(Throwable failure) {
        return text(root(failure));
    }

    /** Returns the innermost cause. */
    public static Throwable root(Throwable failure) {
        List<Throwable> causes = causes(failure);
        return causes.get(causes.size() - 1);
    }

    /** Returns the failure without the wrappers that futures add. */
    public static Throwable unwrap(Throwable failure) {
        return causes(failure).stream()
                .filter(cause -> !(cause instanceof CompletionException || cause instanceof ExecutionException))
                .findFirst()
                .orElse(failure);
    }

    /** Returns the {@linkplain #unwrap unwrapped} failure if it is an {@link IOException}, and otherwise wraps it. */
    public static IOException asIoException(Throwable failure) {
        Throwable cause = unwrap(failure);
        return cause instanceof IOException io ? io : new IOException(cause);
    }

    /** Returns the failure and its causes, the outermost first. */
    public static List<Throwable> causes(Throwable failure) {
        List<Throwable> causes = new ArrayList<>();
        for (Throwable cause = failure; cause != null && causes.size() < MAX_CAUSES; cause = cause.getCause()) {
            causes.add(cause);
        }
        return causes;
    }

    private static boolean repeatsItsCause(Throwable failure) {
        Throwable cause = failure.getCause();
        String message = failure.getMessage();
        return cause != null && (message == null || message.equals(cause.toString()));
    }

    private static String text(Throwable failure) {
        String message = failure.getMessage();
        if (message == null || message.isBlank()) {
            return kind(failure);
        }
        String line = message.strip().lines().findFirst().orElseThrow();
        if (failure instanceof FileSystemException file && file.getReason() == null) {
            // The message is only the name of the file.
            return line + ": " + kind(failure);
        }
        return SYSTEM_CALL.matcher(CLASS_NAME.matcher(line).replaceAll("")).replaceFirst("");
    }

    /** Returns the name of the class in words. */
    private static String kind(Throwable failure) {
        if (failure instanceof TimeoutException) {
            return "timed out";
        }
        String words = failure.getClass()
                .getSimpleName()
                .replaceFirst("Exception$", "")
                .replaceAll("(?<=[a-z])(?=[A-Z])", " ")
                .toLowerCase(Locale.ROOT);
        return words.isEmpty() || words.equals("io") ? "no reason is known" : words;
    }
}
