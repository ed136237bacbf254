package io.filereplication;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Strict UTF-8 encoding and decoding. Rejects malformed text, which {@link String#getBytes} would replace silently. */
@Internal
public final class Utf8 {
    /** Some editors begin a file with this invisible character. */
    public static final String BYTE_ORDER_MARK = "\ufeff";

    private static final int MAX_PRINTED = 200;
    private static final int NON_JOINER = 0x200c;
    private static final int JOINER = 0x200d;
    /** Only the format characters of the planes 1 and 14 have five digits. */
    private static final Pattern ESCAPE = Pattern.compile("\\\\u((?:1(?!80e)|e)?[0-9a-f]{4})");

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
        if (text.codePointCount(0, text.length()) <= MAX_PRINTED) {
            return listed(text);
        }
        return listed(text.substring(0, text.offsetByCodePoints(0, MAX_PRINTED))) + "...";
    }

    /** Like {@link #printable}, but never truncates. */
    public static String listed(String text) {
        StringBuilder out = new StringBuilder(text.length());
        for (int i = 0; i < text.length(); i += Character.charCount(text.codePointAt(i))) {
            int codePoint = text.codePointAt(i);
            if (Character.isISOControl(codePoint)
                    || Character.getType(codePoint) == Character.SURROGATE
                    || isLayout(codePoint)) {
                out.append(String.format("\\u%04x", codePoint));
            } else {
                out.appendCodePoint(codePoint);
            }
        }
        return out.toString();
    }

    /** Reverses {@link #listed} for a path. That is unambiguous, because a path has no backslash. */
    public static String unlisted(String text) {
        return ESCAPE.matcher(text).replaceAll(escape -> {
            int codePoint = Integer.parseInt(escape.group(1), 16);
            return isLayout(codePoint) ? Character.toString(codePoint) : Matcher.quoteReplacement(escape.group());
        });
    }

    /** Returns true if the character can hide, reorder or break text. Joiners belong to the words of many scripts. */
    private static boolean isLayout(int codePoint) {
        return switch (Character.getType(codePoint)) {
            case Character.FORMAT -> codePoint != NON_JOINER && codePoint != JOINER;
            case Character.LINE_SEPARATOR, Character.PARAGRAPH_SEPARATOR -> true;
            default -> false;
        };
    }
}
