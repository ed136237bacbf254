package io.filereplication.node.config;

import io.filereplication.plugin.FileReplicationConfigKeys;
import java.lang.reflect.Field;
import java.util.List;
import java.util.Map;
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
    /** Maps each key to its default, or to an empty string if it has none. */
    private static final Map<String, Object> OF_REPLICATION = keys(FileReplicationConfigKeys.class);

    private static final Map<String, Object> OF_RATIS = keys(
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

    /** Returns true if {@code key} belongs to file replication. */
    static boolean isOfReplication(String key) {
        return OF_REPLICATION.containsKey(key);
    }

    /** Returns the default of a setting of Ratis or of file replication, which shows its type. Otherwise returns an empty string. */
    static Object preset(String key) {
        return OF_REPLICATION.getOrDefault(key, OF_RATIS.getOrDefault(key, ""));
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

    private static Map<String, Object> keys(Class<?>... owners) {
        Map<String, Object> keys = new TreeMap<>();
        for (Class<?> owner : owners) {
            add(owner, keys);
        }
        return keys;
    }

    /** Adds the keys of {@code owner} and of the classes inside it. */
    private static void add(Class<?> owner, Map<String, Object> keys) {
        try {
            Map<String, Object> presets = new TreeMap<>();
            for (Field field : owner.getDeclaredFields()) {
                if (field.getName().endsWith(DEFAULT_SUFFIX) && field.get(null) != null) {
                    presets.put(field.getName().replace(DEFAULT_SUFFIX, KEY_SUFFIX), field.get(null));
                }
            }
            for (Field field : owner.getDeclaredFields()) {
                if (field.getType() == String.class && field.getName().endsWith(KEY_SUFFIX)) {
                    keys.put((String) field.get(null), presets.getOrDefault(field.getName(), ""));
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
