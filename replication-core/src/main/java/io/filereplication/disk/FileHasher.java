package io.filereplication.disk;

import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.FileHasher.Hashed;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.InstantSource;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongConsumer;

/**
 * Hashes files. For a file that was modified within the last clock tick, first waits one tick, because a second
 * modification in that tick would leave the modification time unchanged.
 */
public record FileHasher(Scheduler scheduler, InstantSource clock) {
    /** Resolution of modification times. Two changes within this time may get the same timestamp. */
    private static final Duration CLOCK_TICK = Duration.ofMillis(20);

    private static final int READ_BYTES = 256 << 10;

    /** Receives the number of bytes of each read. Throws to end the hashing. */
    @FunctionalInterface
    public interface Progress<E extends Exception> {
        void read(int bytes) throws IOException, E;
    }

    /**
     * Returns the SHA-256 of the rest of {@code in}, for a file that no {@link Disk} owns. Overwrites {@code buffer}.
     */
    public static <E extends Exception> Sha256 sha256(InputStream in, byte[] buffer, Progress<E> progress)
            throws IOException, E {
        MessageDigest digest = Sha256.newDigest();
        for (int read = in.read(buffer); read >= 0; read = in.read(buffer)) {
            digest.update(buffer, 0, read);
            progress.read(read);
        }
        return Sha256.of(digest.digest());
    }

    /** An open file. */
    @FunctionalInterface
    public interface Input<E extends Exception> {
        /** Like {@link Disk.Reader#read}. */
        int read(ByteBuffer target, long position) throws StorageException, E;
    }

    /** Receives each piece of a file after it was hashed, to copy or to count it. Throws to end the hashing. */
    @FunctionalInterface
    public interface Output<E extends Exception> {
        void write(ByteBuffer piece) throws StorageException, E;
    }

    /**
     * Passes a file to {@code digest} and {@code out} in pieces, up to its end or {@code maxBytes}. Overwrites
     * {@code buffer}.
     */
    public static <E extends Exception> void read(
            Input<E> in, long maxBytes, ByteBuffer buffer, Consumer<ByteBuffer> digest, Output<E> out)
            throws StorageException, E {
        long position = 0;
        while (position < maxBytes
                && in.read(buffer.clear().limit((int) Math.min(buffer.capacity(), maxBytes - position)), position)
                        >= 0) {
            position += buffer.flip().remaining();
            digest.accept(buffer.duplicate());
            out.write(buffer);
        }
    }

    /**
     * Returns {@code in} as an input that ends the hashing when the thread is interrupted. {@code name} is used in
     * errors.
     */
    public static Input<InterruptedException> interruptible(String name, Input<RuntimeException> in) {
        return (target, position) -> {
            try {
                if (!Thread.interrupted()) {
                    return in.read(target, position);
                }
            } catch (StorageException e) {
                if (e.kind() != StorageException.Kind.INTERRUPTED) {
                    throw e;
                }
                var _ = Thread.interrupted();
            }
            throw new InterruptedException("Hashing " + name + " was interrupted");
        };
    }

    /** The digests of a file, and its attributes when it was hashed. */
    public record Hashed(FileStamp stamp, PrefixDigests digests) {}

    /**
     * Reads and hashes the whole file, at most {@code bytesPerSecond}; 0 means no limit. {@code name} is used in
     * errors.
     */
    public Hashed hash(String name, Disk.Reader in, long bytesPerSecond) throws StorageException, InterruptedException {
        return hash(name, in, bytesPerSecond, bytes -> {});
    }

    /** Like {@link #hash(String, Disk.Reader, long)}. {@code progress} gets the length of each piece that was read. */
    public Hashed hash(String name, Disk.Reader in, long bytesPerSecond, LongConsumer progress)
            throws StorageException, InterruptedException {
        long age = clock.millis() - TimeUnit.NANOSECONDS.toMillis(in.stamp().modifiedNanos());
        if (age >= 0 && age < CLOCK_TICK.toMillis()) {
            scheduler.sleep(CLOCK_TICK);
        }
        PrefixHasher hasher = new PrefixHasher();
        ByteBuffer buffer = ByteBuffer.allocate(
                (int) Math.max(1, Math.min(READ_BYTES, in.stamp().sizeBytes())));
        long began = scheduler.nanoTime();
        // One more byte reveals a file that has grown.
        read(interruptible(name, in::read), in.stamp().sizeBytes() + 1, buffer, hasher::update, piece -> {
            progress.accept(piece.remaining());
            if (bytesPerSecond > 0) {
                double due = (double) hasher.position() / bytesPerSecond * TimeUnit.SECONDS.toNanos(1);
                long early = (long) due - (scheduler.nanoTime() - began);
                if (early > 0) {
                    scheduler.sleep(Duration.ofNanos(early));
                }
            }
        });
        return new Hashed(in.stamp(), hasher.digests());
    }
}
