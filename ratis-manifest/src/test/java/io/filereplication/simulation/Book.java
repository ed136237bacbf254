package io.filereplication.simulation;

import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.disk.MemoryDisk;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.WeakHashMap;
import org.jspecify.annotations.Nullable;

/** The checkers' own book: every content that was ever put, and which version each registration gave it. */
final class Book {
    /** Contents are cut out of this, because random bytes are expensive. */
    private static final byte[] NOISE = new byte[4 << 20];

    static {
        ByteBuffer.wrap(NOISE)
                .asLongBuffer()
                .put(new SplittableRandom(1).longs(NOISE.length / Long.BYTES).toArray());
    }

    private final SplittableRandom random;
    private final Map<FilePath, Map<Lsn, byte[]>> versions = new TreeMap<>();
    private final Map<Sha256, byte[]> contents = new LinkedHashMap<>();
    private final Set<String> keptNames = new HashSet<>();
    /** Those of files that were registered before the log began again. */
    private final Set<String> formerNames = new HashSet<>();

    /** The digests of large arrays that were compared before. Neither the disks nor the checkers change an array. */
    @SuppressWarnings("UndefinedEquals") // Identity is meant.
    private final Map<byte[], Sha256> largeArrays = new WeakHashMap<>();

    private int made;
    private int madeLarge;

    Book(long seed) {
        this.random = new SplittableRandom(seed);
    }

    /**
     * New bytes, unlike any before; empty ones are only alike in being empty. The n-th large content has the same
     * chunks in every seed, so that {@link CachedSha256} knows them.
     */
    byte[] newContent(int size) {
        boolean isLarge = size >= PrefixDigests.CHUNK_BYTES;
        int from = isLarge ? ++madeLarge : random.nextInt(NOISE.length - size);
        byte[] bytes = Arrays.copyOfRange(NOISE, from, from + size);
        if (size >= Integer.BYTES) {
            ByteBuffer.wrap(bytes).putInt(isLarge ? -madeLarge : made);
        }
        made++;
        return contents.computeIfAbsent(digestOf(bytes), digest -> bytes);
    }

    /** New bytes of any size: {@code noiseBytes} of noise, and then zeros. */
    byte[] newContent(int size, int noiseBytes) {
        byte[] bytes = new byte[size];
        for (int at = 0; at < noiseBytes; at += NOISE.length / 2) {
            int length = Math.min(NOISE.length / 2, noiseBytes - at);
            System.arraycopy(NOISE, random.nextInt(NOISE.length / 2), bytes, at, length);
        }
        ByteBuffer.wrap(bytes).putInt(made++);
        return contents.computeIfAbsent(digestOf(bytes), digest -> bytes);
    }

    /** The bytes of {@code first}, followed by those of {@code second}. */
    byte[] concatenate(byte[] first, byte[] second) {
        byte[] bytes = ByteBuffer.allocate(first.length + second.length)
                .put(first)
                .put(second)
                .array();
        return contents.computeIfAbsent(digestOf(bytes), digest -> bytes);
    }

    static Sha256 digestOf(byte[] bytes) {
        PrefixHasher hasher = new PrefixHasher();
        hasher.update(ByteBuffer.wrap(bytes));
        return hasher.digestSoFar();
    }

    /** What was made with this digest; null if nothing was. */
    byte @Nullable [] contentOf(Sha256 digest) {
        return contents.get(digest);
    }

    /** The digest of bytes that somebody made; null for others. */
    @Nullable
    Sha256 digestOfKnown(byte[] bytes) {
        return bytes.length < PrefixDigests.CHUNK_BYTES
                ? search(bytes)
                : largeArrays.computeIfAbsent(bytes, this::search);
    }

    private @Nullable Sha256 search(byte[] bytes) {
        for (Map.Entry<Sha256, byte[]> content : contents.entrySet()) {
            if (Arrays.equals(content.getValue(), bytes)) {
                return content.getKey();
            }
        }
        return null;
    }

    /** The book's own array, if it has these bytes, because it is quickly compared with itself. */
    byte[] sameAs(byte[] bytes) {
        Sha256 digest = digestOfKnown(bytes);
        byte[] known = digest == null ? null : contents.get(digest);
        return known == null ? bytes : known;
    }

    /** True if {@code bytes} are the content with this digest. */
    boolean isContent(byte @Nullable [] bytes, Sha256 digest) {
        return bytes != null && digest.equals(digestOfKnown(bytes));
    }

    /** Whether somebody made bytes of this digest; nobody made what has rotted. */
    boolean knows(Sha256 digest) {
        return contents.containsKey(digest);
    }

    void registered(FilePath path, Lsn version, Sha256 digest) {
        byte[] bytes = contents.get(digest);
        if (bytes == null) {
            throw new IllegalStateException("Nobody made " + digest);
        }
        versions.computeIfAbsent(path, p -> new TreeMap<>()).put(version, bytes);
        keptNames.add(MemoryDisk.nameOf(path, digest));
    }

    /** The log begins again: a version means something else from now on. */
    void beginAgain() {
        formerNames.addAll(keptNames);
        versions.clear();
    }

    /** Returns true if the kept file with this name was registered before the log began again. */
    boolean isFormer(String keptName) {
        return formerNames.contains(keptName);
    }

    /** Returns true if the path had these bytes before the log began again. */
    boolean isFormer(FilePath path, byte[] bytes) {
        Sha256 digest = formerNames.isEmpty() ? null : digestOfKnown(bytes);
        return digest != null && isFormer(MemoryDisk.nameOf(path, digest));
    }

    /** Returns true if the kept file with this name was ever registered. */
    boolean wasRegistered(String keptName) {
        return keptNames.contains(keptName);
    }

    byte @Nullable [] contentOf(FilePath path, Lsn version) {
        return versions.getOrDefault(path, Map.of()).get(version);
    }

    /** The versions of {@code path} that had these bytes. */
    List<Lsn> versionsOf(FilePath path, byte[] bytes) {
        return versions.getOrDefault(path, Map.of()).entrySet().stream()
                .filter(version -> Arrays.equals(version.getValue(), bytes))
                .map(Map.Entry::getKey)
                .toList();
    }
}
