package io.filereplication;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.AbstractMap;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The map of {@link Attributes}, backed by one byte array. A {@link FileEntry} stores only that array: 80 bytes of heap
 * for an MD5 and a content type, where a tree of strings needs about 450. The array is never written to a disk or to
 * the network.
 *
 * <p>Each attribute is its key, {@link #END}, a count, that many bytes for the pairs of hexadecimal digits that begin
 * the value, and the rest of the value. {@link #END} also separates the attributes. Equal maps have equal arrays.
 * Immutable.
 */
@SuppressWarnings("JdkObsolete") // The API has a SortedMap.
final class PackedAttributes extends AbstractMap<String, String> implements SortedMap<String, String> {
    /** UTF-8 never has this byte. */
    private static final byte END = (byte) 0xff;

    private static final HexFormat HEX = HexFormat.of();

    final byte[] packed;
    /** Decoded on first use. */
    private volatile @Nullable SortedMap<String, String> decoded;

    PackedAttributes(byte[] packed) {
        this.packed = packed;
    }

    /** Packs attributes that are within the limits. */
    static PackedAttributes of(SortedMap<String, String> attributes) {
        ByteArrayOutputStream out = new ByteArrayOutputStream(96);
        attributes.forEach((key, value) -> {
            int digits = 0;
            while (digits < value.length() && isDigit(value.charAt(digits))) {
                digits++;
            }
            digits -= digits % 2;
            if (out.size() > 0) {
                out.write(END);
            }
            out.writeBytes(key.getBytes(StandardCharsets.UTF_8));
            out.write(END);
            out.write(digits / 2);
            out.writeBytes(HEX.parseHex(value, 0, digits));
            out.writeBytes(value.substring(digits).getBytes(StandardCharsets.UTF_8));
        });
        return new PackedAttributes(out.toByteArray());
    }

    private static boolean isDigit(char c) {
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
    }

    private SortedMap<String, String> map() {
        SortedMap<String, String> known = decoded;
        if (known == null) {
            SortedMap<String, String> map = new TreeMap<>();
            for (int at = 0; at < packed.length; ) {
                int keyEnd = end(at);
                int rest = keyEnd + 2 + Byte.toUnsignedInt(packed[keyEnd + 1]);
                int valueEnd = end(rest);
                map.put(text(at, keyEnd), HEX.formatHex(packed, keyEnd + 2, rest) + text(rest, valueEnd));
                at = valueEnd + 1;
            }
            known = Collections.unmodifiableSortedMap(map);
            decoded = known;
        }
        return known;
    }

    private int end(int from) {
        int at = from;
        while (at < packed.length && packed[at] != END) {
            at++;
        }
        return at;
    }

    private String text(int from, int to) {
        return new String(packed, from, to - from, StandardCharsets.UTF_8);
    }

    @Override
    public boolean isEmpty() {
        return packed.length == 0;
    }

    @Override
    public @Nullable String get(Object key) {
        return map().get(key);
    }

    @Override
    public Set<Map.Entry<String, String>> entrySet() {
        return map().entrySet();
    }

    @Override
    public @Nullable Comparator<? super String> comparator() {
        return null;
    }

    @Override
    public SortedMap<String, String> subMap(String from, String to) {
        return map().subMap(from, to);
    }

    @Override
    public SortedMap<String, String> headMap(String to) {
        return map().headMap(to);
    }

    @Override
    public SortedMap<String, String> tailMap(String from) {
        return map().tailMap(from);
    }

    @Override
    public String firstKey() {
        return map().firstKey();
    }

    @Override
    public String lastKey() {
        return map().lastKey();
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof PackedAttributes that ? Arrays.equals(packed, that.packed) : map().equals(other);
    }

    @Override
    public int hashCode() {
        return map().hashCode();
    }
}
