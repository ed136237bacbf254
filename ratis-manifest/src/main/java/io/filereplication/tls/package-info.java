/**
 * Mutual TLS on both ports of Ratis, with keys that are derived from the cluster's secrets.
 *
 * <p>{@link io.filereplication.tls.SecretTls} gives Ratis its TLS settings. {@code Handshakes} shows the key of the
 * primary secret and accepts the keys of all present secrets. {@code TlsConnections} closes the connections of a
 * withdrawn secret. {@code EngineSettings} makes a server require a client's key and resume no session.
 * {@link io.filereplication.tls.TlsProbe} finds out why a member cannot be reached.
 * {@link io.filereplication.tls.PemFiles} reads the keys and certificates of users who have their own authority.
 *
 * <p>A port never accepts both TLS and plain connections, so writes stop briefly when a cluster enables TLS. Ratis has
 * one setting for all peers of a server, and an attacker could force a client to fall back.
 *
 * <p>Invariant: a connection carries data only while this node has the secret that the peer proved in the handshake of
 * that connection.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.tls;
