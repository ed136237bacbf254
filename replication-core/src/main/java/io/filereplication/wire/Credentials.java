package io.filereplication.wire;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.wire.KeySchedule.Ends;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Objects;

/**
 * The identity with which a node authenticates to its peers. A proof is valid only for one cluster, one group and one
 * pair of nodes.
 *
 * @param secrets the secrets of the cluster
 * @param clusterName distinguishes clusters with the same secret; may be empty, at most
 *     {@value #MAX_CLUSTER_NAME_BYTES} UTF-8 bytes
 * @param group the Raft group whose files or snapshots are exchanged
 * @param self this node
 * @param forSnapshots true if the proof names {@link GroupId#ofSnapshots} instead of the group
 */
public record Credentials(
        ClusterSecrets secrets, String clusterName, GroupId group, NodeId self, boolean forSnapshots) {
    /** Maximum length of the cluster name in UTF-8 bytes. */
    public static final int MAX_CLUSTER_NAME_BYTES = 255;

    public Credentials {
        Objects.requireNonNull(secrets, "secrets");
        Objects.requireNonNull(group, "group");
        Objects.requireNonNull(self, "self");
        checkClusterName(clusterName);
    }

    static void checkClusterName(String clusterName) {
        int bytes = clusterName.getBytes(StandardCharsets.UTF_8).length;
        if (bytes > MAX_CLUSTER_NAME_BYTES) {
            throw new IllegalArgumentException(
                    "The cluster name has " + bytes + " UTF-8 bytes, the limit is " + MAX_CLUSTER_NAME_BYTES);
        }
    }

    /** Creates the credentials for the files of a group. */
    public Credentials(ClusterSecrets secrets, String clusterName, GroupId group, NodeId self) {
        this(secrets, clusterName, group, self, false);
    }

    /** Returns the credentials for the snapshots of this group's state machine. The log names the group itself. */
    public Credentials ofSnapshots() {
        return new Credentials(secrets, clusterName, group, self, true);
    }

    /** Returns the tag of a message to {@code receiver} outside a session. A tag does not protect against a replay. */
    public byte[] tag(NodeId receiver, byte[] message) {
        return tag(secrets.secrets().get(0), receiver, message);
    }

    /** Returns true if a node with an accepted secret has made the {@link #tag} for this node. Does no I/O. */
    public boolean hasTag(byte[] message, byte[] tag) {
        return secrets.secrets().stream().anyMatch(secret -> MessageDigest.isEqual(tag(secret, self, message), tag));
    }

    private byte[] tag(ClusterSecret secret, NodeId receiver, byte[] message) {
        ByteBuffer tag = ByteBuffer.allocate(Protocol.TAG_BYTES);
        new Tagger(new KeySchedule(secret, new Ends(clusterName, provenGroup(), receiver, receiver)).memberKey())
                .update(ByteBuffer.wrap(message), 0, message.length)
                .finish(tag);
        return tag.array();
    }

    Ends asClientOf(NodeId server) {
        return new Ends(clusterName, provenGroup(), self, server);
    }

    Ends asServerOf(NodeId client) {
        return new Ends(clusterName, provenGroup(), client, self);
    }

    private GroupId provenGroup() {
        return forSnapshots ? group.ofSnapshots() : group;
    }
}
