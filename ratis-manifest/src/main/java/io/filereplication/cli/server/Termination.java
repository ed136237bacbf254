package io.filereplication.cli.server;

import java.lang.reflect.Proxy;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs an action when the process gets a termination signal. The process can then close everything and choose its exit
 * code. A JVM shutdown hook cannot do that: after SIGTERM the exit code is always 143, and hooks also run after a fatal
 * error.
 *
 * <p>Uses {@code sun.misc.Signal} from the module {@code jdk.unsupported}, which has no supported replacement. It is
 * called by reflection, because the compiler warns about direct use.
 */
final class Termination {
    private static final Logger LOG = LoggerFactory.getLogger(Termination.class);
    private static final List<String> SIGNALS = List.of("TERM", "INT");
    private static final int KILLED_BY_SIGNAL = 128;

    private Termination() {}

    /** Runs {@code onFirst} on the first signal. A second signal ends the JVM at once. */
    @SuppressWarnings("ReferenceEquality") // Implements equals for the proxy.
    static void listen(Runnable onFirst) {
        try {
            Class<?> signalClass = Class.forName("sun.misc.Signal");
            Class<?> handlerClass = Class.forName("sun.misc.SignalHandler");
            AtomicBoolean hasHeard = new AtomicBoolean();
            Object proxy = Proxy.newProxyInstance(
                    Termination.class.getClassLoader(), new Class<?>[] {handlerClass}, (self, method, arguments) -> {
                        if (method.getName().equals("handle")) {
                            if (hasHeard.getAndSet(true)) {
                                int signal =
                                        (int) signalClass.getMethod("getNumber").invoke(arguments[0]);
                                Runtime.getRuntime().halt(KILLED_BY_SIGNAL + signal);
                            }
                            onFirst.run();
                            return null;
                        }
                        return switch (method.getName()) {
                            case "hashCode" -> System.identityHashCode(self);
                            case "equals" -> self == arguments[0];
                            default -> "termination";
                        };
                    });
            for (String name : SIGNALS) {
                signalClass
                        .getMethod("handle", signalClass, handlerClass)
                        .invoke(null, signalClass.getConstructor(String.class).newInstance(name), proxy);
            }
        } catch (ReflectiveOperationException | RuntimeException e) {
            LOG.warn(
                    "This JVM does not allow signal handlers: SIGTERM ends the node with exit code 143 and without a clean close",
                    e);
        }
    }
}
