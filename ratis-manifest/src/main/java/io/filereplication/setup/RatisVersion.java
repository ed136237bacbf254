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
    public static final String UNTESTED_KEY = "file.replication.untested.ratis.version";

    /** The oldest first. */
    static final List<String> TESTED = List.of("3.3.0", "3.3.1");

    private static final Logger LOG = LoggerFactory.getLogger(RatisVersion.class);
    private static final List<String> MODULES = List.of(
            "ratis-client",
            "ratis-common",
            "ratis-grpc",
            "ratis-netty",
            "ratis-proto",
            "ratis-server",
            "ratis-server-api");
    private static final String WAY_OUT = "set the version of the org.apache.ratis modules to " + TESTED.getLast()
            + " (only ratis-thirdparty-misc has its own version numbers: use the one that Ratis depends on)";
    /** New in 3.3.0. Reveals an older Ratis in a repackaged jar without Maven's metadata. */
    private static final String NEEDED_CLASS = "org/apache/ratis/server/api/DataStreamApi$Resolver.class";

    private static final Pattern NUMBERS = Pattern.compile("(\\d{1,9})\\.(\\d{1,9})\\.(\\d{1,9})");

    private RatisVersion() {}

    /**
     * Call this before any class of Ratis is needed.
     *
     * @throws IllegalStateException if Ratis is older than all tested versions, so that it lacks classes that we need
     */
    public static void requireNotOlder() {
        requireNotOlder(RatisVersion.class.getClassLoader());
    }

    static void requireNotOlder(ClassLoader loader) {
        Map<String, String> older = versions(loader);
        older.values().removeIf(version -> Arrays.compare(numbers(version), numbers(TESTED.getFirst())) >= 0);
        if (!older.isEmpty() || loader.getResource(NEEDED_CLASS) == null) {
            throw new IllegalStateException("File replication needs Apache Ratis " + String.join(" or ", TESTED)
                    + ", but the class path has " + (older.isEmpty() ? "an older version" : older) + ": " + WAY_OUT);
        }
    }

    /**
     * Checks that each module has a tested version, or the {@code accepted} one. Even a patch release or a vendor's
     * build may change the internals on which the workarounds depend.
     *
     * @param accepted the value of {@link #UNTESTED_KEY}
     * @return a warning, unless all modules are known to be tested
     * @throws IllegalStateException if a module has another version
     */
    static Optional<String> requireTested(ClassLoader loader, String accepted) {
        Map<String, String> untested = versions(loader);
        List<String> unknown =
                MODULES.stream().filter(module -> !untested.containsKey(module)).toList();
        untested.values().removeAll(TESTED);
        String risk =
                "File replication depends on Ratis's internals for its safety, and was tested only with Apache Ratis "
                        + String.join(" and ", TESTED) + ", but ";
        for (String version : untested.values()) {
            if (!version.equals(accepted)) {
                throw new IllegalStateException(risk + "the class path has " + untested + ": " + WAY_OUT
                        + ". To use that version at your own risk, set " + UNTESTED_KEY + " to " + version);
            }
        }
        if (!untested.isEmpty()) {
            return Optional.of(risk + UNTESTED_KEY + " accepts " + accepted
                    + ": test a failover, a full disk and a snapshot transfer");
        }
        return unknown.isEmpty()
                ? Optional.empty()
                : Optional.of(risk + "the version of " + unknown
                        + " is unknown: keep META-INF/maven/org.apache.ratis in your jar");
    }

    /**
     * Returns the version of each module that has Maven's metadata. The manifest of a shaded jar would have the
     * application's version.
     */
    private static Map<String, String> versions(ClassLoader loader) {
        Map<String, String> versions = new TreeMap<>();
        for (String module : MODULES) {
            Properties metadata = new Properties();
            try (InputStream in =
                    loader.getResourceAsStream("META-INF/maven/org.apache.ratis/" + module + "/pom.properties")) {
                if (in != null) {
                    metadata.load(in);
                }
            } catch (IOException e) {
                LOG.debug("Cannot read the version of {}", module, e);
            }
            if (metadata.get("version") instanceof String version) {
                versions.put(module, version);
            }
        }
        return versions;
    }

    /** Ignores a suffix such as {@code -SNAPSHOT}. A version in another format counts as newer. */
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
