package io.filereplication.node.http;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;

/**
 * The jar's copy of docs/runbook.md and docs/operations.md, so that they are available offline. The build renders its
 * HTML.
 */
record Runbook(String html) {

    /** Reads the runbook from the jar. It is empty in a development build without the document. */
    static Runbook load() {
        try (InputStream document = Runbook.class.getResourceAsStream("runbook.html")) {
            return new Runbook(document == null ? "" : new String(document.readAllBytes(), StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    boolean isEmpty() {
        return html.isEmpty();
    }

    String page() {
        return Html.page("Runbook", 0, new Html(html));
    }
}
