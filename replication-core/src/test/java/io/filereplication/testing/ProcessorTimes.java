package io.filereplication.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Appends the processor time of each test, including that of its child processes, to {@code target/processor-times}.
 * JUnit loads this extension only for .ci/run, which adds up the lines. It needs Linux, and one test at a time.
 *
 * <p>A line has the milliseconds, the tier, the class and the method. The time between the tests belongs to the class:
 *
 * <pre>
 * 1210 first SecurityIT -
 * 8430 second SecurityIT whoHasNotTheRightCertificateIsRefusedAtRaftsPortAndGetsNoFile
 * </pre>
 */
public final class ProcessorTimes implements BeforeEachCallback, AfterEachCallback, AfterAllCallback {
    private static final String NO_METHOD = "-";
    private static final int MILLIS_PER_TICK = 10;
    /** The position of utime in /proc/PID/stat, counted from the process's state. stime, cutime and cstime follow. */
    private static final int FIRST_TIME_FIELD = 11;

    private static final int TIME_FIELDS = 4;

    private long recordedMillis = usedMillis();

    @Override
    public void beforeEach(ExtensionContext test) throws IOException {
        ExtensionContext testClass = test;
        while (testClass.getTestMethod().isPresent()) {
            testClass = testClass.getParent().orElseThrow();
        }
        append(testClass, NO_METHOD);
    }

    @Override
    public void afterEach(ExtensionContext test) throws IOException {
        append(test, test.getRequiredTestMethod().getName());
    }

    @Override
    public void afterAll(ExtensionContext testClass) throws IOException {
        append(testClass, NO_METHOD);
    }

    /** Uses a stream, because a channel would fail after a test that leaves its thread interrupted. */
    private void append(ExtensionContext context, String method) throws IOException {
        long millis = usedMillis() - recordedMillis;
        if (millis == 0) {
            return;
        }
        recordedMillis += millis;
        String tier = context.getTags().contains("long") ? "second" : "first";
        String testClass = context.getRequiredTestClass().getNestHost().getSimpleName();
        try (OutputStream file = new FileOutputStream("target/processor-times", true)) {
            file.write((millis + " " + tier + " " + testClass + " " + method + "\n").getBytes(UTF_8));
        }
    }

    /** Linux adds the time of a process to that of its parent only when the process has ended. */
    private static long usedMillis() {
        ProcessHandle self = ProcessHandle.current();
        return Stream.concat(Stream.of(self), self.descendants())
                .mapToLong(ProcessorTimes::usedMillisOf)
                .sum();
    }

    private static long usedMillisOf(ProcessHandle process) {
        try (InputStream file = new FileInputStream("/proc/" + process.pid() + "/stat")) {
            String stat = new String(file.readAllBytes(), UTF_8);
            return MILLIS_PER_TICK
                    * Stream.of(stat.substring(stat.lastIndexOf(')') + 1)
                                    .strip()
                                    .split(" ", -1))
                            .skip(FIRST_TIME_FIELD)
                            .limit(TIME_FIELDS)
                            .mapToLong(Long::parseLong)
                            .sum();
        } catch (IOException e) {
            return 0; // The process has just ended, or this is not Linux.
        }
    }
}
