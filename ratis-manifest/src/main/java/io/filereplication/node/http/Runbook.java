package io.filereplication.node.http;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Renders the jar's copy of docs/operations.md as HTML, so that the runbook is available offline.
 */
final class Runbook {
    private static final Pattern HEADING = Pattern.compile("(#+) (.*)");
    /** Keeps the anchor of a renamed section, because users' alerts link to it. */
    private static final Pattern FORMER_ANCHOR = Pattern.compile("<a id=\"([a-z0-9-]+)\"></a>");

    private static final Pattern ITEM = Pattern.compile("(- |\\d+\\. ).*");

    private final String markdown;

    Runbook(String markdown) {
        this.markdown = markdown;
    }

    /** Reads the runbook from the jar. It is empty in a development build without the document. */
    static Runbook load() {
        try (InputStream document = Runbook.class.getResourceAsStream("operations.md")) {
            return new Runbook(document == null ? "" : new String(document.readAllBytes(), StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    boolean isEmpty() {
        return markdown.isEmpty();
    }

    String page() {
        List<Html> parts = new ArrayList<>();
        List<String> block = new ArrayList<>();
        boolean isCode = false;
        for (String line : markdown.split("\n", -1)) {
            boolean isFence = line.startsWith("```");
            boolean begins = !isCode
                    && (line.isBlank()
                            || line.startsWith("#")
                            || ITEM.matcher(line).matches());
            if (isFence || begins) {
                parts.add(isCode ? Html.of("<pre>{}</pre>\n", String.join("\n", block)) : text(block));
                block.clear();
            }
            isCode ^= isFence;
            if (isCode ? !isFence : !line.isBlank() && !isFence && !line.startsWith("<!--")) {
                block.add(line);
            }
        }
        parts.add(text(block));
        return Html.page("Runbook", 0, Html.join(parts));
    }

    /** A heading, a table, an item of a list, or a paragraph. */
    private static Html text(List<String> lines) {
        String first = lines.isEmpty() ? "" : lines.get(0);
        Matcher heading = HEADING.matcher(first);
        if (heading.matches()) {
            Html level = new Html("h" + heading.group(1).length());
            String anchor = heading.group(2)
                    .toLowerCase(Locale.ROOT)
                    .replaceAll("[^\\p{L}\\p{N} -]", "")
                    .replace(' ', '-');
            Html rest = text(lines.subList(1, lines.size()));
            return Html.of("<{} id=\"{}\">{}</{}>\n{}", level, anchor, inline(heading.group(2)), level, rest);
        }
        Matcher former = FORMER_ANCHOR.matcher(first);
        if (former.matches()) {
            return Html.of("<a id=\"{}\"></a>\n", former.group(1));
        }
        if (first.startsWith("| ")) {
            return Html.of(
                    "<table>{}</table>\n",
                    Html.join(lines.stream()
                            .filter(line -> !line.startsWith("| ---"))
                            .map(Runbook::row)
                            .toList()));
        }
        String text = String.join("\n", lines);
        if (text.isBlank()) {
            return new Html("");
        }
        return Html.of("<p{}>{}</p>\n", new Html(ITEM.matcher(first).matches() ? " class=\"item\"" : ""), inline(text));
    }

    private static Html row(String line) {
        List<Html> cells = new ArrayList<>();
        for (String cell : line.substring(2).split(" \\|( |$)", 0)) {
            cells.add(Html.of("<td>{}</td>", inline(cell)));
        }
        return Html.of("<tr>{}</tr>\n", Html.join(cells));
    }

    /**
     * Code, bold text, and links within the document. Links to other documents would be dead here, so only their text
     * stays.
     */
    private static Html inline(String text) {
        return new Html(Html.of("{}", text)
                .markup()
                .replaceAll("`([^`]+)`", "<code>$1</code>")
                .replaceAll("\\*\\*([^*]+)\\*\\*", "<b>$1</b>")
                .replaceAll("\\[([^\\]]+)\\]\\((#[^)]+)\\)", "<a href=\"$2\">$1</a>")
                .replaceAll("\\[([^\\]]+)\\]\\([^)]+\\)", "$1"));
    }
}
