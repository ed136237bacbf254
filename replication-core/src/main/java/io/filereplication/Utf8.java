package io.filereplication;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;

/** Strict UTF-8 encoding and decoding. Rejects malformed text, which {@link String#getBytes} would replace silently. */
@Internal
public final class Utf8 {
    /** Some editors begin a file with this invisible character. */
    public static final String BYTE_ORDER_MARK = "\ufeff";

    private static final int MAX_PRINTED = 200;

    private Utf8() {}

    /** Encodes {@code text}. Throws {@link CharacterCodingException} on an unpaired surrogate. */
    static byte[] encode(String text) throws CharacterCodingException {
        byte[] lenient = text.getBytes(StandardCharsets.UTF_8);
        if (!hasQuestionMark(lenient)) {
            return lenient;
        }
        ByteBuffer encoded = StandardCharsets.UTF_8.newEncoder().encode(CharBuffer.wrap(text));
        byte[] bytes = new byte[encoded.remaining()];
        encoded.get(bytes);
        return bytes;
    }

    /** The fast encoder writes '?' for an unpaired surrogate. */
    private static boolean hasQuestionMark(byte[] bytes) {
        for (byte b : bytes) {
            if (b == '?') {
                return true;
            }
        }
        return false;
    }

    /** Decodes {@code bytes}. Throws {@link CharacterCodingException} if they are not well-formed UTF-8. */
    static String decode(byte[] bytes) throws CharacterCodingException {
        return StandardCharsets.UTF_8
                .newDecoder()
                .decode(ByteBuffer.wrap(bytes))
                .toString();
    }

    /** Removes the {@link #BYTE_ORDER_MARK} at the start of {@code text}, if there is one. */
    public static String withoutByteOrderMark(String text) {
        return text.startsWith(BYTE_ORDER_MARK) ? text.substring(1) : text;
    }

    /**
     * Makes {@code text} safe for a log line or an error message and truncates it after about 200 characters. Escapes
     * control and format characters, line separators and unpaired surrogates as {@code \}{@code uXXXX}.
     */
    static String printable(String text) {
        StringBuilder out = new StringBuilder(Math.min(text.length(), MAX_PRINTED) + 2);
        for (int i = 0; i < text.length(); i += Character.charCount(text.codePointAt(i))) {
            if (i >= MAX_PRINTED) {
                return out.append("...").toString();
            }
            int codePoint = text.codePointAt(i);
            switch (Character.getType(codePoint)) {
                case Character.CONTROL,
                        Character.FORMAT,
                        Character.LINE_SEPARATOR,
                        Character.PARAGRAPH_SEPARATOR,
                        Character.SURROGATE -> out.append(String.format("\\u%04x", codePoint));
                default -> out.appendCodePoint(codePoint);
            }
        }
        return out.toString();
    }
}
