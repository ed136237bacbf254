package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;

import io.filereplication.Hashes;
import io.filereplication.s3.S3Exception.Code;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** The algorithms with which a client can protect a body. Their values are sent in Base64. */
enum Checksum {
    MD5(16),
    CRC32(4),
    CRC32C(4),
    CRC64NVME(8),
    SHA1(20),
    SHA256(32);

    /** The algorithms that have an {@code x-amz-checksum-} header. */
    static final List<Checksum> OF_AMAZON = List.of(CRC32, CRC32C, CRC64NVME, SHA1, SHA256);

    private final int bytes;
    private final String lowerCase = name().toLowerCase(Locale.ROOT);

    Checksum(int bytes) {
        this.bytes = bytes;
    }

    /** Returns the algorithm that a client names. */
    static Checksum named(String name) throws S3Exception {
        return OF_AMAZON.stream()
                .filter(each -> each.name().equalsIgnoreCase(name))
                .findFirst()
                .orElseThrow(() -> Code.NOT_IMPLEMENTED.because(
                        "The checksum " + quote(name) + " is not supported: use one of " + OF_AMAZON));
    }

    S3Exception notSent() {
        return Code.INVALID_REQUEST.because("The checksum " + name() + " is announced, but missing: send " + header()
                + " as a header or a trailer");
    }

    String header() {
        return this == MD5 ? "content-md5" : "x-amz-checksum-" + lowerCase;
    }

    /** The name of the element in XML. */
    String element() {
        return "Checksum" + name();
    }

    /** A running computation. {@code update} consumes the buffer. */
    record Running(Consumer<ByteBuffer> update, Supplier<byte[]> result) {}

    Running begin() {
        return switch (this) {
            case MD5 -> digest("MD5");
            case SHA1 -> digest("SHA-1");
            case SHA256 -> digest("SHA-256");
            case CRC32 -> crc(new java.util.zip.CRC32());
            case CRC32C -> crc(new java.util.zip.CRC32C());
            case CRC64NVME -> {
                Crc64 crc = new Crc64();
                yield new Running(crc::update, crc::result);
            }
        };
    }

    private static Running digest(String algorithm) {
        MessageDigest digest = Hashes.digest(algorithm);
        return new Running(digest::update, digest::digest);
    }

    private static Running crc(java.util.zip.Checksum crc) {
        return new Running(
                crc::update,
                () -> ByteBuffer.allocate(4).putInt((int) crc.getValue()).array());
    }

    byte[] parse(String base64) throws S3Exception {
        byte[] value;
        try {
            value = Base64.getDecoder().decode(base64);
        } catch (IllegalArgumentException e) {
            value = new byte[0];
        }
        if (value.length != bytes) {
            throw (this == MD5 ? Code.INVALID_DIGEST : Code.INVALID_REQUEST)
                    .because(header() + " is " + quote(base64) + ": send " + bytes + " bytes in Base64");
        }
        return value;
    }

    void requireEqual(String claimed, byte[] computed) throws S3Exception {
        if (!Arrays.equals(parse(claimed), computed)) {
            throw Code.BAD_DIGEST.because("The content does not have the " + name() + " " + quote(claimed) + ", but "
                    + Base64.getEncoder().encodeToString(computed) + ": send it again");
        }
    }

    /** CRC-64/NVME, which the JDK lacks. Takes eight bytes in each step, with one table for each of them. */
    private static final class Crc64 {
        private static final long REFLECTED_POLYNOMIAL = 0x9a6c9329ac4bc9b5L;
        private static final long[] TABLES = new long[8 * 256];

        static {
            for (int i = 0; i < TABLES.length; i++) {
                long crc = i < 256 ? i : TABLES[i - 256];
                for (int bit = 0; bit < 8; bit++) {
                    crc = (crc >>> 1) ^ (-(crc & 1) & REFLECTED_POLYNOMIAL);
                }
                TABLES[i] = crc;
            }
        }

        private long state = -1;

        void update(ByteBuffer bytes) {
            long crc = state;
            while (bytes.remaining() >= 8) {
                long word = crc ^ Long.reverseBytes(bytes.getLong());
                crc = 0;
                for (int i = 0; i < 8; i++) {
                    crc ^= TABLES[(7 - i) * 256 + ((int) (word >>> (8 * i)) & 0xff)];
                }
            }
            while (bytes.hasRemaining()) {
                crc = (crc >>> 8) ^ TABLES[((int) crc ^ bytes.get()) & 0xff];
            }
            state = crc;
        }

        byte[] result() {
            return ByteBuffer.allocate(8).putLong(~state).array();
        }
    }
}
