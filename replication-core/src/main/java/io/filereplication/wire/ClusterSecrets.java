package io.filereplication.wire;

import io.filereplication.Internal;
import io.filereplication.NodeId;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The shared secrets of a cluster, each with an id. This node authenticates itself with the primary secret and also
 * accepts the others.
 *
 * <p>To rotate without downtime:
 *
 * <ol>
 *   <li>Add the new secret after the old one on every node.
 *   <li>Move the new secret to the first place on every node.
 *   <li>Remove the old secret. This ends the sessions and the TLS connections that began with it.
 * </ol>
 *
 * <p>A secret has at least {@value #MIN_SECRET_BYTES} bytes. Secrets never appear in {@link #toString()}, log lines or
 * errors.
 *
 * <p>A file or environment variable has one of two forms:
 *
 * <ul>
 *   <li>Lines {@code keyId:secret}. The first secret is primary. A secret is hexadecimal (an even number of digits, at
 *       least 64) or Base64. Empty lines and lines that begin with {@code #} are ignored.
 *   <li>One line without a colon. Its characters are the secret, with the id {@code default}. A byte order mark before
 *       them is part of the secret, and causes a warning.
 * </ul>
 *
 * <p>Thread-safe. A changed file is reloaded. The file's attributes are checked at most once a second, when a secret is
 * needed or {@link #look()} is called. If the changed file is invalid, this is logged once and the previous secrets
 * stay in use.
 */
public final class ClusterSecrets {
    /** Minimum length of a secret in bytes. */
    public static final int MIN_SECRET_BYTES = ClusterSecret.MIN_BYTES;
    /** The environment variable that {@link #fromEnvironment()} reads. */
    public static final String ENVIRONMENT_VARIABLE = "FILEREPLICATION_SECRETS";
    /** Maximum number of secrets. */
    public static final int MAX_SECRETS = SecretsFile.MAX_SECRETS;

    /** The source file, or null if the secrets were given directly. */
    private final @Nullable SecretsFile file;

    private final List<ClusterSecret> given;

    private ClusterSecrets(List<ClusterSecret> given, @Nullable SecretsFile file) {
        this.given = given;
        this.file = file;
    }

    /**
     * Creates a single, primary secret. Throws {@link IllegalArgumentException} if the secret is too short or the id is
     * invalid.
     */
    public static ClusterSecrets of(String keyId, byte[] secret) {
        return new ClusterSecrets(List.of(new ClusterSecret(keyId, secret)), null);
    }

    /**
     * Returns these secrets with {@code secret} as an additional accepted one. The result is no longer reloaded from a
     * file.
     */
    public ClusterSecrets accepting(String keyId, byte[] secret) {
        List<ClusterSecret> all = new ArrayList<>(secrets());
        if (find(keyId, all) != null) {
            throw new IllegalArgumentException("There are two secrets with the id '" + keyId + "'");
        }
        all.add(new ClusterSecret(keyId, secret));
        return new ClusterSecrets(List.copyOf(all), null);
    }

    /**
     * Reads the secrets from {@code file} and reloads them when the file changes.
     *
     * @throws IOException if the file is unreadable or malformed, or if users other than the owner and the group have
     *     any access; for a symbolic link, the target is checked
     */
    public static ClusterSecrets fromFile(Path file) throws IOException {
        return fromFile(file, System::nanoTime);
    }

    static ClusterSecrets fromFile(Path file, LongSupplier nanoTime) throws IOException {
        return new ClusterSecrets(List.of(), SecretsFile.open(file, nanoTime));
    }

    /**
     * Reads the secrets from the environment variable {@value #ENVIRONMENT_VARIABLE}. Throws {@link IOException} if it
     * is missing.
     */
    public static ClusterSecrets fromEnvironment() throws IOException {
        String text = System.getenv(ENVIRONMENT_VARIABLE);
        if (text == null) {
            throw new IOException("The environment variable " + ENVIRONMENT_VARIABLE + " is not set");
        }
        return ofText(text, "the environment variable " + ENVIRONMENT_VARIABLE);
    }

    static ClusterSecrets ofText(String text, String where) throws IOException {
        return new ClusterSecrets(SecretsFile.parse(text, where), null);
    }

    /**
     * Returns the same secrets for {@code node}. The result polls the file independently and logs with the node's name.
     */
    public ClusterSecrets forNode(NodeId node) {
        return file == null ? this : new ClusterSecrets(List.of(), file.forNode(node));
    }

    /** The file from which the secrets are loaded. */
    @Internal
    public Optional<Path> file() {
        return Optional.ofNullable(file).map(source -> source.path);
    }

    /**
     * Reloads the file if it has changed. Call this regularly, so that changes are logged even when no secret is
     * needed. Reads from the disk.
     */
    public void look() {
        if (file != null) {
            file.readIfChanged();
        }
    }

    /** The secret with which this node starts a handshake. */
    ClusterSecret primary() {
        look();
        return secrets().get(0);
    }

    /** Returns the secret with this id, or null if it is not accepted. */
    @Nullable
    ClusterSecret find(String keyId) {
        look();
        return find(keyId, secrets());
    }

    private static @Nullable ClusterSecret find(String keyId, List<ClusterSecret> secrets) {
        return secrets.stream()
                .filter(secret -> secret.keyId().equals(keyId))
                .findFirst()
                .orElse(null);
    }

    /** Returns true if sessions that began with {@code secret} may continue. */
    boolean accepts(ClusterSecret secret) {
        ClusterSecret now = find(secret.keyId());
        return now != null && now.isSameAs(secret);
    }

    /** The secrets that were read last, the primary first. */
    List<ClusterSecret> secrets() {
        return file == null ? given : file.secrets();
    }

    /** The ids of the current secrets, the primary first. Ids are not secret. */
    public List<String> ids() {
        return secrets().stream().map(ClusterSecret::keyId).toList();
    }

    @Override
    public String toString() {
        return "cluster secrets " + ids();
    }
}
