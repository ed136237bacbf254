package io.filereplication.setup;

import java.io.IOException;
import java.io.InputStream;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks the version of Ratis on the class path. An application's own Ratis takes precedence over ours in Maven, module
 * by module. This class uses no class of Ratis, so it loads with any version.
 */
public final class RatisVersion {
    /** The oldest version that works, and the only one that is tested. */
    public static final String TESTED = "3.3.0";

    private static final Logger LOG = LoggerFactory.getLogger(RatisVersion.class);
    private static final List<String> MODULES =
            List.of("ratis-client", "ratis-common", "ratis-grpc", "ratis-netty", "ratis-server", "ratis-server-api");
    /** New in 3.3.0. Reveals an older Ratis in a repackaged jar without Maven's metadata. */
    private static final String NEEDED_CLASS = "org/apache/ratis/server/api/DataStreamApi$Resolver.class";

    private static final Pattern NUMBERS = Pattern.compile("(\\d{1,9})\\.(\\d{1,9})\\.(\\d{1,9})");

    private RatisVersion() {}

    /**
     * Logs a warning if Ratis is newer than {@link #TESTED}. The warning advises no downgrade, because a program may
     * need the later fixes.
     *
     * @throws IllegalStateException if Ratis is older
     */
    public static void check() {
        check(RatisVersion.class.getClassLoader()).ifPresent(warning -> LOG.warn("{}", warning));
    }

    /** Like {@link #check()}, but returns the warning. */
    static Optional<String> check(ClassLoader loader) {
        Map<String, String> older = new TreeMap<>();
        Map<String, String> newer = new TreeMap<>();
        for (String module : MODULES) {
            String version = version(loader, module);
            int order = Arrays.compare(numbers(version), numbers(TESTED));
            if (order != 0) {
                (order < 0 ? older : newer).put(module, version);
            }
        }
        if (!older.isEmpty() || loader.getResource(NEEDED_CLASS) == null) {
            throw new IllegalStateException("File replication needs Apache Ratis " + TESTED
                    + ", but the class path has " + (older.isEmpty() ? "an older version" : older)
                    + ": set the version of the org.apache.ratis modules to " + TESTED + " or a later patch release."
                    + " Only ratis-thirdparty-misc has its own version numbers: use the one that Ratis depends on");
        }
        return newer.isEmpty()
                ? Optional.empty()
                : Optional.of("File replication was tested only with Apache Ratis " + TESTED
                        + ", but the class path has " + newer
                        + ". Its workarounds depend on Ratis's internals: test a failover and a snapshot transfer");
    }

    /**
     * Reads Maven's metadata, because the manifest of a shaded jar has the application's version. Assumes
     * {@link #TESTED} without any.
     */
    private static String version(ClassLoader loader, String module) {
        Properties metadata = new Properties();
        try (InputStream in =
                loader.getResourceAsStream("META-INF/maven/org.apache.ratis/" + module + "/pom.properties")) {
            if (in != null) {
                metadata.load(in);
            }
        } catch (IOException e) {
            LOG.debug("Cannot read the version of {}", module, e);
        }
        return metadata.getProperty("version", TESTED);
    }

    /**
     * Ignores a suffix such as {@code -SNAPSHOT}. A version in another format counts as newer, so it only causes a
     * warning.
     */
    private static int[] numbers(String version) {
        Matcher numbers = NUMBERS.matcher(version);
        if (!numbers.lookingAt()) {
            return new int[] {Integer.MAX_VALUE};
        }
        return new int[] {
            Integer.parseInt(numbers.group(1)), Integer.parseInt(numbers.group(2)), Integer.parseInt(numbers.group(3))
        };
    }
}
