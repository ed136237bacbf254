package io.filereplication.cli.sync;

import io.filereplication.cli.console.Paths;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntPredicate;

/**
 * The patterns of {@code --exclude}, with the rules of rsync. They apply to names relative to the source directory.
 *
 * <pre>
 *   *.tmp      any file or directory with such a name      ?      one character except '/'
 *   /build     only at the top                             *      any characters except '/'
 *   cache/     only directories                            **     any characters
 *   logs/*.gz  the end of a path                           [a-z]  one of these; [!a-z] any other
 * </pre>
 *
 * <p>A pattern that would mean something else to rsync is rejected, because it might protect too few files from a
 * delete.
 *
 * <p>Matching does not backtrack, so no pattern takes longer than its length times the length of the name.
 */
final class Excludes {
    private static final int MAX_PATTERN_CHARS = 4_096;

    private final List<Pattern> patterns = new ArrayList<>();

    Excludes(List<String> texts) throws CommandFailure {
        for (String text : texts) {
            patterns.add(new Parser(text).parse());
        }
    }

    /** Returns true if a pattern matches {@code name} itself. */
    boolean matches(String name, boolean isDirectory) {
        if (patterns.isEmpty()) {
            return false;
        }
        int[] characters = name.codePoints().toArray();
        return patterns.stream()
                .anyMatch(pattern -> (isDirectory || !pattern.isForDirectories) && pattern.matches(characters));
    }

    /** Returns true if a pattern matches the file {@code name} or a directory above it. */
    boolean covers(String name) {
        for (int slash = name.indexOf('/'); slash >= 0; slash = name.indexOf('/', slash + 1)) {
            if (matches(name.substring(0, slash), true)) {
                return true;
            }
        }
        return matches(name, false);
    }

    /** A part of a pattern. */
    @FunctionalInterface
    private interface Token {
        /** Turns the positions of {@code name} at which this part may begin into those at which it may end. */
        void advance(boolean[] positions, int[] name);

        static Token one(IntPredicate accepts) {
            return (positions, name) -> {
                for (int i = name.length; i > 0; i--) {
                    positions[i] = positions[i - 1] && accepts.test(name[i - 1]);
                }
                positions[0] = false;
            };
        }

        static Token many(IntPredicate accepts) {
            return (positions, name) -> {
                for (int i = 1; i <= name.length; i++) {
                    positions[i] |= positions[i - 1] && accepts.test(name[i - 1]);
                }
            };
        }

        /** Matches any number of directories, also none. */
        static Token directories() {
            return (positions, name) -> {
                boolean hasBegun = false;
                for (int i = 1; i <= name.length; i++) {
                    hasBegun |= positions[i - 1];
                    positions[i] |= hasBegun && name[i - 1] == '/';
                }
            };
        }
    }

    private record Pattern(List<Token> tokens, boolean isForDirectories) {
        boolean matches(int[] name) {
            boolean[] positions = new boolean[name.length + 1];
            positions[0] = true;
            for (Token token : tokens) {
                token.advance(positions, name);
            }
            return positions[name.length];
        }
    }

    private static final class Parser {
        private static final String DIRECTORY_END = "(/\\*\\*\\*)?/$";

        private final String text;
        private final int[] characters;
        private int at;

        Parser(String text) {
            this.text = text;
            this.characters = text.replaceFirst("^/", "")
                    .replaceFirst(DIRECTORY_END, "")
                    .codePoints()
                    .toArray();
        }

        Pattern parse() throws CommandFailure {
            if (characters.length == 0 || characters.length > MAX_PATTERN_CHARS) {
                throw invalid("give a name or a pattern of 1 to " + MAX_PATTERN_CHARS + " characters, such as '*.tmp'");
            }
            if (text.startsWith("./")) {
                throw invalid("leave out the '.', because '/' anchors a pattern at the top");
            }
            if (text.matches("[-+] .*|!")) {
                throw invalid(
                        "rsync's rules are not supported, so give only a pattern, with a first '-', '+' or '!' as '[-]', '[+]' or '[\\!]'");
            }
            if (text.contains("\\") && !text.matches(".*[*?\\[].*")) {
                throw invalid(
                        "a backslash escapes only in a pattern with wildcards, so leave it out, or write '[\\\\]'");
            }
            List<Token> tokens = new ArrayList<>();
            if (!text.startsWith("/")) {
                tokens.add(Token.directories());
                // A leading "**/" means the same, so it also matches at the top.
                at = text.matches("\\*{2,}/[^/].*") ? text.indexOf('/') + 1 : 0;
            }
            while (at < characters.length) {
                tokens.add(token());
            }
            return new Pattern(tokens, text.endsWith("/"));
        }

        private Token token() throws CommandFailure {
            if (skip('*')) {
                return Token.many(skip('*') ? c -> true : c -> c != '/');
            }
            if (skip('?')) {
                return Token.one(c -> c != '/');
            }
            if (skip('[')) {
                return oneOf();
            }
            int literal = literal();
            return Token.one(c -> c == literal);
        }

        private Token oneOf() throws CommandFailure {
            boolean isNegated = skip('!') || skip('^');
            List<int[]> ranges = new ArrayList<>();
            do {
                int first = literal();
                if (first == '[' && skip(':')) {
                    throw invalid("write a range such as [0-9] in place of a class such as [[:digit:]]");
                }
                boolean isRange = at + 1 < characters.length && characters[at + 1] != ']' && skip('-');
                ranges.add(new int[] {first, isRange ? Math.max(first, literal()) : first});
            } while (!skip(']'));
            return Token.one(c ->
                    c != '/' && isNegated != ranges.stream().anyMatch(range -> range[0] <= c && c <= range[1]));
        }

        private int literal() throws CommandFailure {
            boolean isEscaped = skip('\\');
            if (at == characters.length) {
                throw invalid(isEscaped ? "write '\\\\' for a backslash" : "add ']', or write '\\[' for a bracket");
            }
            return characters[at++];
        }

        private boolean skip(char expected) {
            boolean isThere = at < characters.length && characters[at] == expected;
            at += isThere ? 1 : 0;
            return isThere;
        }

        private CommandFailure invalid(String wayOut) {
            String shown = text.length() > 100 ? text.substring(0, 100) + "..." : text;
            return ExitCode.USAGE.because("--exclude is '" + Paths.printable(shown) + "': " + wayOut);
        }
    }
}
