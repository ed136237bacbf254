package io.filereplication.wire;

import io.filereplication.NodeId;
import io.filereplication.Utf8;
import io.filereplication.log.Hints;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A file of secrets that is polled for changes at most once a second. Thread-safe. While one thread polls, the others
 * continue with the current secrets.
 */
final class SecretsFile {
    static final int MAX_SECRETS = 16;

    private static final Logger LOG = LoggerFactory.getLogger(SecretsFile.class);
    private static final long POLL_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long MAX_BYTES = 64 * 1024;
    private static final String RAW_KEY_ID = "default";

    final Path path;

    /** The beginning of log lines: the node's name, if known. */
    private final String logPrefix;

    private final LongSupplier nanoTime;
    private final AtomicLong nextPollAt;
    /** The secrets and the file's attributes in one reference, so that readers never see a mixture of two versions. */
    private volatile Used used;
    /** The last logged failure to reload the file. Null once the file can be read. */
    private volatile @Nullable Complaint complaint;

    private SecretsFile(Path path, String logPrefix, LongSupplier nanoTime, Used used) {
        this.path = path;
        this.logPrefix = logPrefix;
        this.nanoTime = nanoTime;
        this.used = used;
        this.nextPollAt = new AtomicLong(nanoTime.getAsLong() + POLL_INTERVAL_NANOS);
    }

    /** Reads the file for the first time. */
    static SecretsFile open(Path path, LongSupplier nanoTime) throws IOException {
        Stat stat = stat(path);
        return new SecretsFile(path, "", nanoTime, new Used(stat, read(path, stat)));
    }

    /** Returns an instance for {@code node} that polls the same file independently. */
    SecretsFile forNode(NodeId node) {
        return new SecretsFile(path, node + ": ", nanoTime, used);
    }

    /** The last valid secrets. */
    List<ClusterSecret> secrets() {
        return used.secrets();
    }

    /**
     * Reloads the secrets if the file has changed. An unreadable file is retried on every poll, because its attributes
     * may not change when the cause is gone. Never throws.
     */
    void readIfChanged() {
        long nanos = nanoTime.getAsLong();
        long due = nextPollAt.get();
        if (nanos - due < 0 || !nextPollAt.compareAndSet(due, nanos + POLL_INTERVAL_NANOS)) {
            return;
        }
        Stat stat = null;
        try {
            stat = stat(path);
            if (stat.equals(used.stat())) {
                complaint = null;
                return;
            }
            List<ClusterSecret> secrets = read(path, stat);
            used = new Used(stat, secrets);
            complaint = null;
            LOG.info("{}the secrets in {} were read again: {}", logPrefix, path, secrets);
        } catch (IOException e) {
            Complaint now = new Complaint(stat, String.valueOf(e.getMessage()));
            if (!now.equals(complaint)) {
                LOG.warn(
                        "{}cannot read the changed secrets, so the old secrets stay in use: {}",
                        logPrefix,
                        e.getMessage());
            }
            complaint = now;
        }
    }

    /**
     * Returns the attributes that reveal a change. For a symbolic link, these are the attributes of the target, because
     * only they protect the content.
     */
    private static Stat stat(Path path) throws IOException {
        try {
            PosixFileAttributes attributes = Files.readAttributes(path, PosixFileAttributes.class);
            return new Stat(
                    attributes.lastModifiedTime(),
                    attributes.size(),
                    String.valueOf(attributes.fileKey()),
                    PosixFilePermissions.toString(attributes.permissions()));
        } catch (UnsupportedOperationException e) {
            throw new IOException(
                    "Secrets file " + path
                            + " is on a file system without POSIX permissions: move it to one that has them",
                    e);
        }
    }

    private static List<ClusterSecret> read(Path path, Stat stat) throws IOException {
        if (!stat.permissions().endsWith("---")) {
            throw new IOException("Secrets file " + path + " has the permissions " + stat.permissions()
                    + ": only its owner and group may have access, so run "
                    + Hints.command("chmod", "o-rwx", path.toString()));
        }
        if (stat.sizeBytes() > MAX_BYTES) {
            throw new IOException(
                    "Secrets file " + path + " has " + stat.sizeBytes() + " bytes, the limit is " + MAX_BYTES);
        }
        try {
            return parse(Files.readString(path), "secrets file " + path);
        } catch (CharacterCodingException e) {
            throw new IOException("Secrets file " + path + " is not UTF-8 text", e);
        }
    }

    /** Parses the text form. An error names the source and the line but never the content. */
    static List<ClusterSecret> parse(String text, String where) throws IOException {
        List<ClusterSecret> secrets = new ArrayList<>();
        Set<String> ids = new TreeSet<>();
        List<String> lines =
                withoutByteOrderMark(text).lines().map(String::strip).toList();
        long meaningful = lines.stream().filter(SecretsFile::means).count();
        for (int i = 0; i < lines.size(); i++) {
            String line = lines.get(i);
            if (!means(line)) {
                continue;
            }
            try {
                ClusterSecret secret = line.indexOf(':') < 0 && meaningful == 1
                        ? new ClusterSecret(RAW_KEY_ID, line.getBytes(StandardCharsets.UTF_8))
                        : parseLine(line);
                if (!ids.add(secret.keyId())) {
                    throw new IllegalArgumentException("its key id is used twice");
                }
                secrets.add(secret);
            } catch (IllegalArgumentException e) {
                // The cause is left out, because the decoder's message would quote the secret.
                throw new IOException("Line " + (i + 1) + " of " + where + ": " + e.getMessage());
            }
        }
        if (secrets.isEmpty() || secrets.size() > MAX_SECRETS) {
            throw new IOException("There are " + secrets.size() + " secrets in " + where
                    + ", but there must be between 1 and " + MAX_SECRETS);
        }
        if (lines.get(0).startsWith(Utf8.BYTE_ORDER_MARK)) {
            LOG.warn(
                    "The secret in {} begins with an invisible byte order mark, which is part of the secret. Members"
                            + " that have the same text without the mark reject this node. In that case, save it as UTF-8"
                            + " without the mark. If all members have the mark, keep it until you replace the secret",
                    where);
        }
        return List.copyOf(secrets);
    }

    /**
     * Removes the byte order mark that some editors write. A secret without an id keeps the mark, because the mark has
     * always been part of such a secret.
     */
    private static String withoutByteOrderMark(String text) {
        List<String> meaningful =
                text.lines().map(String::strip).filter(SecretsFile::means).toList();
        boolean isBareSecret = meaningful.size() == 1 && meaningful.get(0).indexOf(':') < 0;
        return isBareSecret ? text : Utf8.withoutByteOrderMark(text);
    }

    private static ClusterSecret parseLine(String line) {
        int colon = line.indexOf(':');
        if (colon < 0) {
            throw new IllegalArgumentException(
                    "the line must have the form keyId:secret. If it is a secret that had no id, rewrite it as '"
                            + RAW_KEY_ID
                            + ":' and the hexadecimal of its text, without the line end: see 'Rotate the secret' in the runbook");
        }
        String value = line.substring(colon + 1).strip();
        boolean hex = value.length() >= 2 * ClusterSecret.MIN_BYTES
                && value.length() % 2 == 0
                && value.chars().allMatch(c -> Character.digit(c, 16) >= 0 && c < 0x80);
        byte[] bytes;
        try {
            bytes = hex ? HexFormat.of().parseHex(value) : Base64.getDecoder().decode(value);
        } catch (IllegalArgumentException quotesTheSecret) {
            throw new IllegalArgumentException("the secret is neither hexadecimal nor Base64");
        }
        return new ClusterSecret(line.substring(0, colon).strip(), bytes);
    }

    private static boolean means(String line) {
        return !line.isEmpty() && !line.startsWith("#");
    }

    private record Stat(FileTime modified, long sizeBytes, String fileKey, String permissions) {}

    /** The secrets and the file's attributes at the time of reading. */
    private record Used(Stat stat, List<ClusterSecret> secrets) {}

    private record Complaint(@Nullable Stat stat, String reason) {}
}
