package io.filereplication;

import java.nio.charset.CharacterCodingException;

/**
 * The id of a cluster member, equal to its Ratis peer id.
 *
 * @param value 1 to {@value #MAX_BYTES} UTF-8 bytes of well-formed Unicode without control characters
 */
public record NodeId(String value) implements Comparable<NodeId> {
    /** Maximum length of an id in UTF-8 bytes. */
    public static final int MAX_BYTES = 128;

    public NodeId {
        try {
            int bytes = Utf8.encode(value).length;
            if (bytes == 0 || bytes > MAX_BYTES) {
                throw new IllegalArgumentException("Node id '" + Utf8.printable(value) + "' has " + bytes
                        + " UTF-8 bytes, but must have between 1 and " + MAX_BYTES);
            }
        } catch (CharacterCodingException e) {
            throw new IllegalArgumentException("Node id '" + Utf8.printable(value) + "' is not well-formed Unicode", e);
        }
        if (value.chars().anyMatch(Character::isISOControl)) {
            throw new IllegalArgumentException("Node id '" + Utf8.printable(value) + "' has a control character");
        }
    }

    public static NodeId of(String value) {
        return new NodeId(value);
    }

    @Override
    public int compareTo(NodeId other) {
        return value.compareTo(other.value);
    }

    @Override
    public String toString() {
        return Utf8.printable(value);
    }
}
