package io.filereplication.config;

import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/**
 * The table of a node's own settings. The options of {@code fr node}, their help and the table in docs/cli.md are
 * generated from it. {@link NodeSettings} parses the values.
 */
public final class NodeKeys {
    /** The default name of the control socket. */
    public static final String SOCKET_NAME = "control.socket";

    private static final Map<String, Row> TABLE = new LinkedHashMap<>();

    public static final String ID = option(
            "node.id",
            "ID",
            "",
            "A fixed id, with which this node cannot return by itself after a lost disk, so prefer `node.machine`.");
    public static final String MACHINE = setting(
            "node.machine",
            "NAME",
            "",
            "The name of this machine. A node without `node.id` is the member in `node.peers` whose `HOST`, or else whose `NAME`, is this name."
                    + " By default, it is the variable `HOSTNAME`, or else the host name.");
    public static final String PEERS = option(
            "node.peers",
            "NAME=HOST:RAFT_PORT:DATA_PORT",
            "",
            "The addresses of all members, including this node; repeat the option, or separate them with commas. This setting is required."
                    + " A new group starts with these members. At its first start, a node waits until all of them have responded.");
    public static final String JOIN = option(
            "node.join",
            "true|false",
            "false",
            "Joins the group if it already exists. The listed members then add this node. A node that lists only itself waits for `member add`.");
    public static final String ROLE = option(
            "node.role",
            "ROLE",
            "voter",
            "The role with which this node joins: `voter`, or `listener`, which has every file but no vote. A"
                    + " [listener](runbook.md#listeners) never bootstraps a group. A member keeps its role until it is"
                    + " removed.");
    public static final String LISTEN = option(
            "node.listen",
            "HOST[:RAFT_PORT:DATA_PORT]",
            "",
            "The address to listen at, for example behind NAT or in a container; default: this node's address in"
                    + " `node.peers`. If that is a name that [resolves to loopback](../SECURITY.md#a-host-name-that-resolves-to-loopback)"
                    + " while another member is elsewhere, the default is `0.0.0.0`.");
    public static final String GROUP =
            option("node.group", "NAME", "files", "The group's UUID, or a name from which the UUID is derived.");
    public static final String CLUSTER =
            option("node.cluster", "NAME", "", "Distinguishes clusters that share a secret.");
    public static final String FILES =
            option("node.files", "DIR", "files", "The storage root, which is the directory for the files.");
    public static final String READERS = setting(
            "node.files.readers",
            "USERS",
            "",
            "The users who may read the files: `owner`, `group` or `everyone`. By default, an existing directory keeps its mode, and only"
                    + " the node's user can read a new one. The secret, deleted files and the Raft log stay private.");
    public static final String RAFT = option("node.raft", "DIR", "raft", "The directory for the Raft log.");
    public static final String SECRETS = option(
            "node.secrets",
            "FILE",
            "secret",
            "The file with the cluster's secrets, or `environment` for the variable `FILEREPLICATION_SECRETS`.");
    public static final String SOCKET =
            option("node.socket", "FILE", SOCKET_NAME, "The control socket, with a name of up to 80 bytes.");
    public static final String HTTP = option(
            "node.http",
            "HOST:PORT",
            "127.0.0.1:8470",
            "The address for health, readiness, metrics and the status page, or `off`.");
    public static final String S3 =
            option("node.s3", "HOST:PORT", "off", "The address for S3 clients. See the [S3 endpoint](s3.md).");
    public static final String S3_DOMAINS = setting(
            "node.s3.domains",
            "NAMES",
            "",
            "The host names of the S3 endpoint, separated by commas. `BUCKET.NAME` then [addresses a"
                    + " bucket](s3.md#host-names).");
    public static final String S3_KEYS = setting(
            "node.s3.keys",
            "FILE",
            "s3-keys",
            "The file with the keys of S3 clients. `secret generate --s3` writes this file.");
    public static final String S3_TLS_KEY =
            setting("node.s3.tls.key", "FILE", "", "The PEM file with the key for HTTPS at the S3 endpoint.");
    public static final String S3_TLS_CERTIFICATE =
            setting("node.s3.tls.certificate", "FILE", "", "The PEM file with the certificate of that key.");
    public static final String S3_INSECURE = setting(
            "node.s3.insecure", "true|false", "false", "Lets the S3 endpoint listen beyond loopback without TLS.");
    public static final String TLS = setting(
            "node.tls",
            "secret",
            "",
            "`secret` enables [mutual TLS](../SECURITY.md) on both ports, with keys that are derived from the secret."
                    + " This is the default, unless the node has certificates or `file.replication.insecure.network`.");
    public static final String TLS_KEY = setting(
            "node.tls.key",
            "FILE",
            "",
            "The PEM file with this node's key from [your own authority](runbook.md#a-certificate-expires-or-"
                    + "is-wrong), in place of `node.tls`.");
    public static final String TLS_CERTIFICATE =
            setting("node.tls.certificate", "FILE", "", "The PEM file with the certificate of that key.");
    public static final String TLS_TRUST =
            setting("node.tls.trust", "FILE", "", "The PEM file with the certificates of the trusted authorities.");

    public static final Set<String> KNOWN = Collections.unmodifiableSet(TABLE.keySet());

    private NodeKeys() {}

    /**
     * One setting.
     *
     * @param hasOption false if only the settings file and {@code -D} set it
     * @param form the form of the value. {@code DIR} and {@code FILE} are paths
     * @param preset the default, as it would stand in the settings file; empty if there is none
     * @param description in Markdown. The help has only the first sentence
     */
    public record Row(String key, boolean hasOption, String form, String preset, String description) {
        public String option() {
            return key.equals(PEERS) ? "--peer" : key.replace("node.", "--");
        }

        public boolean isPath() {
            return form.equals("DIR") || form.equals("FILE");
        }

        /** The default for a reader. */
        public String shownPreset() {
            return isPath() && !preset.isEmpty() ? "DIR/" + preset : preset;
        }
    }

    public static Collection<Row> rows() {
        return Collections.unmodifiableCollection(TABLE.values());
    }

    /** Returns the text of a setting in {@code values}, or its default. */
    public static String value(Map<String, String> values, String key) {
        return values.getOrDefault(key, preset(key));
    }

    public static String preset(String key) {
        return Objects.requireNonNull(TABLE.get(key), key).preset();
    }

    private static String option(String key, String form, String preset, String description) {
        TABLE.put(key, new Row(key, true, form, preset, description));
        return key;
    }

    private static String setting(String key, String form, String preset, String description) {
        TABLE.put(key, new Row(key, false, form, preset, description));
        return key;
    }
}
