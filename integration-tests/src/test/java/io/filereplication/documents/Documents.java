package io.filereplication.documents;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Reads the repository's documents: files, code blocks, and generated sections. */
final class Documents {
    private static final Pattern FENCE = Pattern.compile("^```(\\w*)$");
    private static final Pattern HEADING = Pattern.compile("^#+ (.*)$");

    /** A fenced code block with the heading above it and the number of its first line. */
    record Block(Path document, String heading, int line, String text) {
        @Override
        public String toString() {
            return document.getFileName() + ":" + line;
        }
    }

    private Documents() {}

    /** The repository's root, which contains {@code .ci}. Tests run in the directory of their module. */
    static Path root() {
        Path directory = Path.of("").toAbsolutePath();
        while (!Files.exists(directory.resolve(".ci"))) {
            directory = directory.getParent();
            if (directory == null) {
                throw new IllegalStateException(
                        "No directory above " + Path.of("").toAbsolutePath() + " has .ci");
            }
        }
        return directory;
    }

    static String read(String path) throws IOException {
        return Files.readString(root().resolve(path));
    }

    /** All Markdown documents in the root and below {@code docs}. */
    static List<Path> all() throws IOException {
        try (Stream<Path> top = Files.list(root());
                Stream<Path> below = Files.walk(root().resolve("docs"))) {
            return Stream.concat(top, below)
                    .filter(file -> file.toString().endsWith(".md"))
                    .sorted()
                    .toList();
        }
    }

    /** The fenced code blocks in {@code language}, in order. */
    static List<Block> blocks(Path document, String language) throws IOException {
        List<Block> blocks = new ArrayList<>();
        StringBuilder text = null;
        String heading = "";
        String open = "";
        int begin = 0;
        int line = 0;
        for (String each : Files.readAllLines(document)) {
            line++;
            Matcher fence = FENCE.matcher(each.strip());
            if (!fence.matches()) {
                Matcher above = HEADING.matcher(each);
                if (text != null) {
                    text.append(each).append('\n');
                } else if (above.matches()) {
                    heading = above.group(1);
                }
            } else if (text == null) {
                text = new StringBuilder();
                open = fence.group(1);
                begin = line;
            } else {
                if (open.equals(language)) {
                    blocks.add(new Block(document, heading, begin, text.toString()));
                }
                text = null;
            }
        }
        if (text != null) {
            throw new IllegalStateException("The block at " + document + ":" + begin + " has no end");
        }
        return blocks;
    }

    /** The first code block in the Javadoc of a source file or an HTML page. */
    static Block javadocBlock(String source) throws IOException {
        String[] parts = read(source).split("<pre>\\{@code\n|}</pre>", -1);
        int line = (int) parts[0].lines().count();
        return new Block(Path.of(source), "", line, parts[1].replaceAll("(?m)^ +\\*", ""));
    }

    /** The text between the comments {@code <!-- begin NAME -->} and {@code <!-- end NAME -->}. */
    static String section(String document, String name) throws IOException {
        String text = read(document);
        return text.substring(sectionBegin(text, name), sectionEnd(text, name));
    }

    static void replaceSection(String document, String name, String section) throws IOException {
        String text = read(document);
        Files.writeString(
                root().resolve(document),
                text.substring(0, sectionBegin(text, name)) + section + text.substring(sectionEnd(text, name)));
    }

    private static int sectionBegin(String text, String name) {
        String begin = "<!-- begin " + name + " -->\n";
        return indexOf(text, begin) + begin.length();
    }

    private static int sectionEnd(String text, String name) {
        return indexOf(text, "<!-- end " + name + " -->");
    }

    private static int indexOf(String text, String mark) {
        int at = text.indexOf(mark);
        if (at < 0) {
            throw new IllegalStateException("There is no " + mark.strip());
        }
        return at;
    }
}
