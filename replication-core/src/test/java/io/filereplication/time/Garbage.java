package io.filereplication.time;

import java.lang.management.ManagementFactory;
import javax.management.JMException;
import javax.management.ObjectName;

/** Replaces {@link System#gc}, which is disabled in the tests' processes. */
public final class Garbage {
    private Garbage() {}

    public static void collect() {
        try {
            ManagementFactory.getPlatformMBeanServer()
                    .invoke(new ObjectName("com.sun.management:type=DiagnosticCommand"), "gcRun", null, null);
        } catch (JMException e) {
            throw new IllegalStateException(e);
        }
    }
}
