package io.filereplication;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordedEvent;
import jdk.jfr.consumer.RecordedFrame;
import jdk.jfr.consumer.RecordingFile;

/**
 * Creates the threads of callers, and fails at its close if one has waited inside a monitor. On Java 21, such a wait
 * pins a virtual thread to its carrier. The flight recorder reports even the shortest one, so no check depends on
 * speed.
 *
 * <p>Java 17 has no virtual threads, and Java 24 does not pin them. There, the callers are platform threads, and
 * nothing is checked.
 */
public final class PinnedWaits implements AutoCloseable {
    private static final boolean PINS = Runtime.version().feature() == 21;
    /** The recorder also reports a wait for the initialization of a class, which has neither frame. */
    private static final Pattern WAIT = Pattern.compile("Object\\.wait|parkOnCarrierThread");
    /** Closing is exempt, a class is loaded only once, and the JDK's executors and streams lock only for a moment. */
    private static final Pattern EXEMPT = Pattern.compile(
            "ThreadScheduler\\.close|ClassLoader\\.loadClass|<clinit>|ReentrantLock\\.lock:\\d+\n(java|jdk)\\.");

    private final Set<Long> callers = ConcurrentHashMap.newKeySet();
    private Recording recording;

    /** Lets the input of a caller wait for a moment, as a socket would. */
    public static void awaitInput() {
        LockSupport.parkNanos(1);
    }

    /** Returns a thread with the name {@code caller} that has not started. */
    @SuppressWarnings("deprecation") // Java 17 lacks threadId().
    public Thread newCaller(Runnable calls) {
        if (!PINS) {
            return new Thread(calls, "caller");
        }
        if (recording == null) {
            recording = new Recording();
            for (String event : List.of("jdk.VirtualThreadPinned", "jdk.JavaMonitorWait")) {
                recording.enable(event).withThreshold(Duration.ZERO).withStackTrace();
            }
            recording.start();
        }
        Thread caller = virtualThreads().newThread(calls);
        caller.setName("caller");
        callers.add(caller.getId());
        return caller;
    }

    private static ThreadFactory virtualThreads() {
        try {
            Object builder = Thread.class.getMethod("ofVirtual").invoke(null);
            return (ThreadFactory) Class.forName("java.lang.Thread$Builder")
                    .getMethod("factory")
                    .invoke(builder);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public void close() throws IOException {
        if (recording == null) {
            return;
        }
        Path file = Files.createTempFile("pinned", ".jfr");
        try (Recording waits = recording) {
            waits.stop();
            waits.dump(file);
            assertThat(RecordingFile.readAllEvents(file).stream()
                            .filter(event -> event.getThread() != null
                                    && callers.contains(event.getThread().getJavaThreadId()))
                            .map(PinnedWaits::stack)
                            .filter(WAIT.asPredicate())
                            .filter(EXEMPT.asPredicate().negate())
                            .distinct())
                    .as("waits inside a monitor")
                    .isEmpty();
        } finally {
            Files.delete(file);
        }
    }

    private static String stack(RecordedEvent event) {
        return event.getStackTrace().getFrames().stream().map(PinnedWaits::line).collect(joining());
    }

    private static String line(RecordedFrame frame) {
        return "\n" + frame.getMethod().getType().getName() + "."
                + frame.getMethod().getName() + ":" + frame.getLineNumber();
    }
}
