package io.filereplication.node.config;

import java.util.Set;

/** The keys of a stand-alone node's own settings. {@link NodeSettings} parses their values. */
public final class NodeKeys {
    public static final String ID = "node.id";
    public static final String GROUP = "node.group";
    public static final String CLUSTER = "node.cluster";
    public static final String PEERS = "node.peers";
    public static final String JOIN = "node.join";
    public static final String ROLE = "node.role";
    public static final String LISTEN = "node.listen";
    public static final String FILES = "node.files";
    public static final String READERS = "node.files.readers";
    public static final String RAFT = "node.raft";
    public static final String SECRETS = "node.secrets";
    public static final String SOCKET = "node.socket";
    public static final String HTTP = "node.http";
    public static final String TLS = "node.tls";
    public static final String TLS_KEY = "node.tls.key";
    public static final String TLS_CERTIFICATE = "node.tls.certificate";
    public static final String TLS_TRUST = "node.tls.trust";

    public static final String S3 = "node.s3";
    public static final String S3_DOMAINS = "node.s3.domains";
    public static final String S3_KEYS = "node.s3.keys";
    public static final String S3_TLS_KEY = "node.s3.tls.key";
    public static final String S3_TLS_CERTIFICATE = "node.s3.tls.certificate";
    public static final String S3_INSECURE = "node.s3.insecure";

    static final Set<String> KNOWN = Set.of(
            ID,
            GROUP,
            CLUSTER,
            PEERS,
            JOIN,
            ROLE,
            LISTEN,
            FILES,
            READERS,
            RAFT,
            SECRETS,
            SOCKET,
            HTTP,
            S3,
            S3_DOMAINS,
            S3_KEYS,
            S3_TLS_KEY,
            S3_TLS_CERTIFICATE,
            S3_INSECURE,
            TLS,
            TLS_KEY,
            TLS_CERTIFICATE,
            TLS_TRUST);

    private NodeKeys() {}
}
