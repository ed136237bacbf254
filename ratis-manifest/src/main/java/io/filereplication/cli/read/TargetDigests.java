package io.filereplication.cli.read;

import io.filereplication.Sha256;
import io.filereplication.cli.cache.DigestCache;
import io.filereplication.cli.cache.StampedFile;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.Spool;
import io.filereplication.disk.FileHasher;
import io.filereplication.log.Reasons;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/**
 * The digests of the files that {@code get -r} finds in its target. A file is hashed unless the {@link DigestCache}
 * knows it. The files that the command writes are too new for the cache, so the next command hashes them once. Not
 * thread-safe.
 */
final class TargetDigests implements AutoCloseable {
    private final DigestCache cache;
    private final Streams streams;
    private final Spool<StampedFile> compared = Spool.inOrder(StampedFile.CODEC);
    private final byte[] buffer = new byte[MessageChannel.DATA_BYTES];
    private DigestCache.Others others = DigestCache.Others.KEEP;

    /** @param cacheDirectory null to remember nothing */
    TargetDigests(@Nullable Path cacheDirectory, Path root, String prefix, Streams streams) {
        this.cache = new DigestCache(cacheDirectory, root, prefix, Instant.now());
        this.streams = streams;
    }

    /** Returns the digest of {@code file}, which lies at {@code place}. Call this in path order. */
    Sha256 of(StampedFile file, Path place) throws CommandFailure, IOException {
        Sha256 known = cache.find(file);
        Sha256 sha256 = known != null ? known : hash(place);
        try {
            if (known == null) {
                cache.learn(file.path(), sha256);
            }
            if (cache.isOn()) {
                compared.add(file);
            }
        } catch (IOException e) {
            // This is no fault of the file, and the next one would fail too.
            throw ExitCode.FAILED.because(Reasons.of(e), e);
        }
        return sha256;
    }

    private Sha256 hash(Path place) throws IOException {
        try (InputStream in = Files.newInputStream(place, LinkOption.NOFOLLOW_LINKS)) {
            return FileHasher.sha256(in, buffer, _ -> {});
        }
    }

    /** Lets the cache forget the files that were not compared. Call this only after the last file. */
    void forgetOthers() {
        others = DigestCache.Others.FORGET;
    }

    @Override
    public void close() throws IOException {
        try (cache;
                compared) {
            cache.save(compared::read, others, streams);
        }
    }
}
