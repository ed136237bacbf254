package io.filereplication.workaround;

import org.apache.ratis.util.ExitUtils;

/** Keeps Ratis from ending the JVM. */
public final class JvmExit {
    private JvmExit() {}

    /**
     * Makes Ratis throw an exception where it would end the JVM. The only such place is a gRPC port that cannot be
     * opened. This applies to all Ratis servers of the JVM, because Ratis has one switch for them. A check of the port
     * is not enough, because another process can take the port after the check. The plugin does not call this for an
     * application's own server, because the application may rely on the exit.
     */
    public static synchronized void disable() {
        // The first use of ExitUtils replaces the handler of uncaught exceptions by one that ends the JVM.
        Thread.UncaughtExceptionHandler ofApplication = Thread.getDefaultUncaughtExceptionHandler();
        ExitUtils.disableSystemExit();
        Thread.setDefaultUncaughtExceptionHandler(ofApplication);
    }
}
