package io.filereplication.benchmark;

import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * The processor time below which three nodes cannot store an object. Each component is the processor seconds for one
 * pass over a GiB on this machine.
 *
 * @param cipher one end of a TLS connection
 * @param hop both ends of a TCP connection on loopback
 * @param write a write with its fsync
 */
record WriteFloor(double sha256, double md5, double cipher, double hop, double write) {
    private static final int NODES = 3;
    private static final int PIECE_BYTES = 64 << 10;
    private static final int TLS_RECORD_BYTES = 16 << 10;
    private static final int ROUND_BYTES = 64 << 20;
    /** The fastest round counts, because the first ones run before the compiler is done. */
    private static final int ROUNDS = 8;

    @FunctionalInterface
    private interface Round {
        void run() throws IOException, GeneralSecurityException;
    }

    /** One node computes the MD5, each one receives, hashes and writes the bytes, and two of the hops have TLS. */
    double ofPut() {
        return md5 + NODES * (hop + sha256 + write) + 2 * (NODES - 1) * cipher;
    }

    /** Each node also hashes and writes the concatenation of the parts. */
    double ofParts() {
        return ofPut() + NODES * (sha256 + write);
    }

    /** Takes a few seconds, and writes a temporary file in {@code directory}. */
    static WriteFloor measure(Path directory) throws IOException, GeneralSecurityException {
        return new WriteFloor(
                secondsPerGib(() -> hash("SHA-256")),
                secondsPerGib(() -> hash("MD5")),
                secondsPerGib(WriteFloor::encrypt),
                secondsPerGib(WriteFloor::send),
                secondsPerGib(() -> write(directory.resolve("floor"))));
    }

    private static double secondsPerGib(Round round) throws IOException, GeneralSecurityException {
        ThreadMXBean threads = ManagementFactory.getThreadMXBean();
        long leastNanos = Long.MAX_VALUE;
        for (int i = 0; i < ROUNDS; i++) {
            long before = threads.getCurrentThreadCpuTime();
            round.run();
            leastNanos = Math.min(leastNanos, threads.getCurrentThreadCpuTime() - before);
        }
        return leastNanos / 1e9 * (1 << 30) / ROUND_BYTES;
    }

    private static void hash(String algorithm) throws GeneralSecurityException {
        MessageDigest digest = MessageDigest.getInstance(algorithm);
        byte[] piece = new byte[TLS_RECORD_BYTES];
        for (int done = 0; done < ROUND_BYTES; done += piece.length) {
            digest.update(piece);
        }
    }

    private static void encrypt() throws GeneralSecurityException {
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
        SecretKeySpec key = new SecretKeySpec(new byte[16], "AES");
        ByteBuffer nonce = ByteBuffer.allocate(12);
        byte[] plain = new byte[TLS_RECORD_BYTES];
        byte[] sealed = new byte[2 * TLS_RECORD_BYTES];
        for (int done = 0; done < ROUND_BYTES; done += plain.length) {
            cipher.init(
                    Cipher.ENCRYPT_MODE,
                    key,
                    new GCMParameterSpec(128, nonce.putInt(0, done).array()));
            cipher.doFinal(plain, 0, plain.length, sealed);
        }
    }

    private static void send() throws IOException {
        ByteBuffer piece = ByteBuffer.allocateDirect(PIECE_BYTES);
        try (ServerSocketChannel listener =
                        ServerSocketChannel.open().bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
                SocketChannel out = SocketChannel.open(listener.getLocalAddress());
                SocketChannel in = listener.accept()) {
            out.configureBlocking(false);
            in.configureBlocking(false);
            for (int done = 0; done < ROUND_BYTES; done += in.read(piece.clear())) {
                out.write(piece.clear());
            }
        }
    }

    private static void write(Path file) throws IOException {
        ByteBuffer chunk = ByteBuffer.allocateDirect(1 << 20);
        try (FileChannel out = FileChannel.open(file, CREATE_NEW, WRITE)) {
            while (out.position() < ROUND_BYTES) {
                out.write(chunk.clear());
            }
            out.force(true);
        } finally {
            Files.deleteIfExists(file);
        }
    }
}
