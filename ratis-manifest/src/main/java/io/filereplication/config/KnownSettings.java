package io.filereplication.config;

import java.lang.reflect.Field;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.StringJoiner;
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
public final class KnownSettings {
    private static final String KEY_SUFFIX = "_KEY";
    private static final String DEFAULT_SUFFIX = "_DEFAULT";
    private static final String NODE = "node.";
    private static final String REPLICATION = "file.replication.";
    private static final String RATIS = "raft.";
    /** Maps each key to its default, or to an empty string if it has none. */
    private static final Map<String, Object> OF_RATIS = keys(
            RaftConfigKeys.class,
            RaftServerConfigKeys.class,
            RaftClientConfigKeys.class,
            GrpcConfigKeys.class,
            NettyConfigKeys.class,
            TraceConfigKeys.class);
    /** The end of a member's address. */
    private static final Pattern PORTS = Pattern.compile(":\\d+:\\d+");
    /** The key of an item in a list of members, as Spring writes it. */
    private static final Pattern LISTED_PEER = Pattern.compile(Pattern.quote(NodeKeys.PEERS) + "(\\.\\d+|\\[\\d+])");

    private final Map<String, Object> ofReplication;
    /** Maps the keys that Spring derives from environment variables, which have no dashes or case, to the real keys. */
    private final Map<String, String> ofVariables = new HashMap<>();

    /** {@code replicationKeys} is {@code FileReplicationConfigKeys}, which is in a package above this one. */
    public KnownSettings(Class<?> replicationKeys) {
        ofReplication = keys(replicationKeys);
        for (Map<String, Object> settings : List.of(OF_RATIS, ofReplication)) {
            for (String key : settings.keySet()) {
                String lowerCase = key.toLowerCase(Locale.ROOT);
                ofVariables.putIfAbsent(lowerCase.replace("-", ""), key);
                ofVariables.putIfAbsent(lowerCase.replace('-', '.'), key);
                ofVariables.put(key, key);
            }
        }
    }

    /**
     * Returns the setting that Spring's spelling of a key means. Returns any other key unchanged.
     *
     * <pre>
     *   node.peers.0, node.peers[0]                   node.peers
     *   file.replication.catchup.interval             file.replication.catch-up.interval
     *   file.replication.catch.up.interval            file.replication.catch-up.interval
     * </pre>
     */
    public String canonical(String key) {
        return LISTED_PEER.matcher(key).matches() ? NodeKeys.PEERS : ofVariables.getOrDefault(key, key);
    }

    /**
     * Returns a program's settings with {@linkplain #canonical(String) canonical} keys, and with a list of members as
     * one value. If a key has several spellings, the canonical one counts, because Spring gives it the value with the
     * highest precedence.
     *
     * @throws SettingException if the members are given both as a list and as one value
     */
    public Map<String, String> canonical(Map<String, String> values) {
        Map<String, String> settings = new TreeMap<>();
        StringJoiner listed = new StringJoiner(",");
        values.forEach((key, value) -> {
            if (!LISTED_PEER.matcher(key).matches()) {
                settings.put(canonical(key), values.getOrDefault(canonical(key), value));
            } else if (!value.isBlank()) {
                listed.add(value);
            }
        });
        if (listed.length() > 0) {
            String single = settings.put(NodeKeys.PEERS, listed.toString());
            if (single != null && !single.isBlank()) {
                // Spring passes on both, and does not say which one overrides the other.
                throw new SettingException(NodeKeys.PEERS + " is set both to '" + single + "' and to the list ["
                        + listed + "]: remove one of them, or use the same form in both places");
            }
        }
        return settings;
    }

    /**
     * Returns true if {@code key} may be a setting. Accepts every key of Ratis, because clusters run with keys that
     * Ratis ignores.
     */
    public boolean has(String key) {
        return NodeKeys.KNOWN.contains(key) || ofReplication.containsKey(key) || key.startsWith(RATIS);
    }

    /** Returns true if Ratis ignores {@code key}. */
    public boolean isIgnored(String key) {
        return key.startsWith(RATIS) && !OF_RATIS.containsKey(key);
    }

    /** Returns true if {@code key} belongs to file replication. */
    public boolean isOfReplication(String key) {
        return ofReplication.containsKey(key);
    }

    /**
     * Returns the default of a setting of Ratis or of file replication, which shows its type. Otherwise returns an
     * empty string.
     */
    public Object preset(String key) {
        return ofReplication.getOrDefault(key, OF_RATIS.getOrDefault(key, ""));
    }

    /** Returns a hint for the unknown {@code key}: similar keys, or the likely mistake. */
    String candidates(String key, String value) {
        if (key.startsWith(NodeKeys.PEERS)) {
            return "write each member as NAME=HOST:RAFT_PORT:DATA_PORT in the value of " + NodeKeys.PEERS;
        }
        if (!key.startsWith(NODE) && PORTS.matcher(value).find()) {
            return "to continue a list of members, end the line with a backslash, or add another line that begins with "
                    + NodeKeys.PEERS + " =";
        }
        if (key.startsWith(REPLICATION)) {
            int part = key.indexOf('.', REPLICATION.length());
            List<String> beside = ofReplication.keySet().stream()
                    .filter(known -> part > 0 && known.startsWith(key.substring(0, part)))
                    .toList();
            return "known are " + (beside.isEmpty() ? ofReplication.keySet() : beside);
        }
        return "known are " + new TreeSet<>(NodeKeys.KNOWN) + ", those of " + REPLICATION + "* and those of Ratis, "
                + RATIS + "*";
    }

    /** Returns the keys of {@code owners} and of the classes inside them. */
    private static Map<String, Object> keys(Class<?>... owners) {
        Map<String, Object> keys = new TreeMap<>();
        for (Class<?> owner : owners) {
            Map<String, Object> presets = constants(owner, DEFAULT_SUFFIX);
            constants(owner, KEY_SUFFIX)
                    .forEach((name, key) -> keys.put(key.toString(), presets.getOrDefault(name, "")));
            keys.putAll(keys(owner.getClasses()));
        }
        return keys;
    }

    /** Returns the constants whose names end with {@code suffix}, by the rest of their names. */
    private static Map<String, Object> constants(Class<?> owner, String suffix) {
        Map<String, Object> constants = new TreeMap<>();
        try {
            for (Field field : owner.getDeclaredFields()) {
                if (field.getName().endsWith(suffix) && field.get(null) != null) {
                    constants.put(field.getName().replaceFirst(suffix + "$", ""), field.get(null));
                }
            }
        } catch (IllegalAccessException e) {
            throw new IllegalStateException("The constants of " + owner + " are public", e);
        }
        return constants;
    }
}
