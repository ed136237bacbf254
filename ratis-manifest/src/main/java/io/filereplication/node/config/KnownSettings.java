package io.filereplication.node.config;

import io.filereplication.plugin.FileReplicationConfigKeys;
import java.lang.reflect.Field;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.trace.TraceConfigKeys;

/**
 * The names of all settings, so that a mistyped setting is not silently ignored. They are read from the classes that
 * define them.
 */
final class KnownSettings {
    private static final String KEY_SUFFIX = "_KEY";
    private static final String DEFAULT_SUFFIX = "_DEFAULT";
    private static final String REPLICATION = FileReplicationConfigKeys.PREFIX + ".";
    private static final String RATIS = "raft.";
    /** Maps each key to true if its value is a boolean. */
    private static final Map<String, Boolean> OF_REPLICATION = keys(FileReplicationConfigKeys.class);

    private static final Map<String, Boolean> OF_RATIS = keys(
            RaftConfigKeys.class,
            RaftServerConfigKeys.class,
            RaftClientConfigKeys.class,
            GrpcConfigKeys.class,
            NettyConfigKeys.class,
            TraceConfigKeys.class);
    /** The end of a member's address. */
    private static final Pattern PORTS = Pattern.compile(":\\d+:\\d+");

    private KnownSettings() {}

    /** Returns true if {@code key} may be a setting. Accepts every key of Ratis, because clusters run with keys that Ratis ignores. */
    static boolean has(String key) {
        return NodeKeys.KNOWN.contains(key) || OF_REPLICATION.containsKey(key) || key.startsWith(RATIS);
    }

    /** Returns true if Ratis ignores {@code key}. */
    static boolean isIgnored(String key) {
        return key.startsWith(RATIS) && !OF_RATIS.containsKey(key);
    }

    /** Returns true if {@code key} is a boolean setting of Ratis. */
    static boolean isFlagOfRatis(String key) {
        return OF_RATIS.getOrDefault(key, false);
    }

    /** Returns true if {@code key} is a boolean setting of file replication. */
    static boolean isFlagOfReplication(String key) {
        return OF_REPLICATION.getOrDefault(key, false);
    }

    /** Returns a hint for the unknown {@code key}: similar keys, or the likely mistake. */
    static String candidates(String key, String value) {
        if (PORTS.matcher(value).find()) {
            return "a list of members goes on in the next line only after a backslash, or in another line that begins with "
                    + NodeKeys.PEERS + " =";
        }
        if (key.startsWith(REPLICATION)) {
            int part = key.indexOf('.', REPLICATION.length());
            List<String> beside = OF_REPLICATION.keySet().stream()
                    .filter(known -> part > 0 && known.startsWith(key.substring(0, part)))
                    .toList();
            return "known are " + (beside.isEmpty() ? OF_REPLICATION.keySet() : beside);
        }
        return "known are " + new TreeSet<>(NodeKeys.KNOWN) + ", those of " + REPLICATION + "* and those of Ratis, "
                + RATIS + "*";
    }

    private static Map<String, Boolean> keys(Class<?>... owners) {
        Map<String, Boolean> keys = new TreeMap<>();
        for (Class<?> owner : owners) {
            add(owner, keys);
        }
        return keys;
    }

    /**
     * Adds the keys of {@code owner} and of the classes inside it. The type of a key is that of its {@code _DEFAULT}
     * constant.
     */
    private static void add(Class<?> owner, Map<String, Boolean> keys) {
        try {
            Set<String> flags = new TreeSet<>();
            for (Field field : owner.getDeclaredFields()) {
                if (field.getType() == boolean.class && field.getName().endsWith(DEFAULT_SUFFIX)) {
                    flags.add(field.getName().replace(DEFAULT_SUFFIX, KEY_SUFFIX));
                }
            }
            for (Field field : owner.getDeclaredFields()) {
                if (field.getType() == String.class && field.getName().endsWith(KEY_SUFFIX)) {
                    keys.put((String) field.get(null), flags.contains(field.getName()));
                }
            }
        } catch (IllegalAccessException e) {
            throw new IllegalStateException("The constants of " + owner + " are public", e);
        }
        for (Class<?> part : owner.getClasses()) {
            add(part, keys);
        }
    }
}
