package io.filereplication;

import java.nio.charset.CharacterCodingException;
import java.util.Arrays;
import java.util.Collections;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Key-value pairs that an application attaches to a file, for example database, measurement or partition time.
 *
 * <p>Sorted by key and immutable. A file has at most {@value #MAX_COUNT} attributes. A key has 1 to
 * {@value #MAX_KEY_BYTES} UTF-8 bytes and a value at most {@value #MAX_VALUE_BYTES}. Together they have at most
 * {@value #MAX_TOTAL_BYTES} bytes.
 */
public record Attributes(SortedMap<String, String> asMap) {
    public static final int MAX_COUNT = 16;
    public static final int MAX_KEY_BYTES = 64;
    public static final int MAX_VALUE_BYTES = 256;
    public static final int MAX_TOTAL_BYTES = 2_048;
    public static final Attributes NONE = new Attributes(Collections.emptySortedMap());

    public Attributes {
        if (!(asMap instanceof PackedAttributes)) {
            SortedMap<String, String> sorted = new TreeMap<>();
            sorted.putAll(asMap);
            checkLimits(sorted);
            asMap = PackedAttributes.of(sorted);
        }
    }

    private static void checkLimits(SortedMap<String, String> asMap) {
        if (asMap.size() > MAX_COUNT) {
            throw new IllegalArgumentException(asMap.size() + " attributes, the limit is " + MAX_COUNT);
        }
        int total = 0;
        for (Map.Entry<String, String> attribute : asMap.entrySet()) {
            total += bytes(() -> "key", attribute.getKey(), 1, MAX_KEY_BYTES);
            total += bytes(
                    () -> "value of " + Utf8.printable(attribute.getKey()), attribute.getValue(), 0, MAX_VALUE_BYTES);
        }
        if (total > MAX_TOTAL_BYTES) {
            throw new IllegalArgumentException(
                    "Attributes of " + total + " UTF-8 bytes, the limit is " + MAX_TOTAL_BYTES);
        }
    }

    /** Returns the attributes that {@link #packed} has returned this array for. */
    static Attributes unpack(byte[] packed) {
        return packed.length == 0 ? NONE : new Attributes(new PackedAttributes(packed));
    }

    /** The caller must not change the array. */
    byte[] packed() {
        return ((PackedAttributes) asMap).packed;
    }

    /**
     * Returns the attributes in {@code map}. Throws {@link IllegalArgumentException} if one breaks a limit; the message
     * names it.
     */
    public static Attributes of(Map<String, String> map) {
        return map.isEmpty() ? NONE : new Attributes(new TreeMap<>(map));
    }

    private static int bytes(Supplier<String> what, String text, int min, int max) {
        try {
            int bytes = Utf8.encode(text).length;
            if (bytes < min || bytes > max) {
                throw new IllegalArgumentException("Attribute " + what.get() + " '" + Utf8.printable(text) + "' has "
                        + bytes + " UTF-8 bytes, but must have between " + min + " and " + max);
            }
            return bytes;
        } catch (CharacterCodingException e) {
            throw new IllegalArgumentException(
                    "Attribute " + what.get() + " '" + Utf8.printable(text) + "' is not well-formed Unicode", e);
        }
    }

    @Override
    public final boolean equals(@Nullable Object other) {
        return other instanceof Attributes that && asMap.equals(that.asMap);
    }

    /** The hash code of the map would unpack it. */
    @Override
    public final int hashCode() {
        return Arrays.hashCode(packed());
    }

    public boolean isEmpty() {
        return asMap.isEmpty();
    }
}
