package io.filereplication.node.http;

import io.filereplication.Sha256;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Collection;
import java.util.stream.Collectors;

/**
 * Safe HTML. {@link #of} escapes every text, so a file name cannot become markup.
 *
 * <pre>{@code
 * Html.of("<li>{} {}</li>", Html.of("<b>{}</b>", "n1"), "a<b")   // a list item: n1 in bold, and the text a<b
 * }</pre>
 */
record Html(String markup) {
    private static final String STYLE = """
            :root{color-scheme:light dark;--text:#1b1f24;--back:#fff;--soft:#59636e;--line:#d1d9e0;--bad:#b42318;--badback:#fdeceb;--wait:#7a4d00;--good:#116329}
            @media(prefers-color-scheme:dark){:root{--text:#e6edf3;--back:#0d1117;--soft:#9aa4af;--line:#3d444d;--bad:#ff9b91;--badback:#3c1513;--wait:#f0c060;--good:#6fdd8b}}
            body{font:1rem/1.5 system-ui,sans-serif;color:var(--text);background:var(--back);max-width:75rem;margin:0 auto;padding:1rem;overflow-wrap:anywhere}
            h1{font-size:1.4rem;margin:0}h2{font-size:1.15rem;margin:1.5rem 0 .5rem}h3{font-size:1rem;margin:1.5rem 0 .25rem}
            a{color:inherit}small,footer{color:var(--soft);font-size:.875rem}footer{margin-top:2rem}
            .state{font-size:1.25rem;font-weight:700;margin:.5rem 0}.bad{color:var(--bad)}.wait{color:var(--wait)}.good{color:var(--good)}
            .problems{list-style:none;margin:0;padding:0}.problems li{border:2px solid var(--bad);border-left-width:.75rem;background:var(--badback);padding:.5rem .75rem;margin:.5rem 0}
            table{border-collapse:collapse;width:100%}th,td{text-align:left;vertical-align:top;padding:.4rem .75rem .4rem 0;border-bottom:1px solid var(--line)}
            td>small{display:block}tr.bad td{background:var(--badback)}tr.bad td:first-child{border-left:.75rem solid var(--bad);padding-left:.5rem}
            .members{overflow-wrap:break-word}.members b,.members small{overflow-wrap:anywhere}.members th:first-child{width:18%}
            pre{overflow:auto;border:1px solid var(--line);padding:.5rem}
            @media(max-width:50rem){.members thead{display:none}.members tr{display:block;border:1px solid var(--line);margin:.75rem 0;padding:.25rem .5rem}
            .members td{display:flex;gap:.5rem;border:0;padding:.15rem 0}.members td.none{display:none}.members td::before{content:attr(data-label);flex:0 0 7rem;color:var(--soft)}.members tr.bad td:first-child{border:0;padding-left:0}
            .members tr.bad{border:2px solid var(--bad);border-left-width:.75rem;background:var(--badback)}}
            """;

    /** The Content-Security-Policy: allows the style of these pages, and no script, image, form or frame. */
    static final String SECURITY_POLICY = "default-src 'none'; style-src 'sha256-"
            + Base64.getEncoder().encodeToString(Sha256.newDigest().digest(STYLE.getBytes(StandardCharsets.UTF_8)))
            + "'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

    /** Substitutes the {@code parts} for the {@code {}} placeholders. Parts that are not markup are escaped. */
    static Html of(String template, Object... parts) {
        StringBuilder markup = new StringBuilder();
        int from = 0;
        for (Object part : parts) {
            int place = template.indexOf("{}", from);
            markup.append(template, from, place).append(part instanceof Html html ? html.markup : escape(part));
            from = place + 2;
        }
        return new Html(markup.append(template, from, template.length()).toString());
    }

    static Html join(Collection<Html> parts) {
        return new Html(parts.stream().map(Html::markup).collect(Collectors.joining()));
    }

    /** A complete page. The browser reloads it every {@code refreshSeconds}, or never if that is 0. */
    static String page(String title, int refreshSeconds, Html body) {
        Html refresh =
                refreshSeconds == 0 ? new Html("") : of("<meta http-equiv=\"refresh\" content=\"{}\">", refreshSeconds);
        return of("""
                        <!DOCTYPE html>
                        <html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">{}
                        <title>{}</title><style>{}</style></head>
                        <body>
                        {}</body></html>
                        """, refresh, title, new Html(STYLE), body).markup;
    }

    /** Escapes markup, and replaces control characters with U+FFFD. */
    private static String escape(Object text) {
        StringBuilder escaped = new StringBuilder();
        text.toString().codePoints().forEach(c -> {
            switch (c) {
                case '&' -> escaped.append("&amp;");
                case '<' -> escaped.append("&lt;");
                case '>' -> escaped.append("&gt;");
                case '"' -> escaped.append("&quot;");
                case '\'' -> escaped.append("&#39;");
                default -> escaped.appendCodePoint(Character.isISOControl(c) && c != '\n' ? 0xfffd : c);
            }
        });
        return escaped.toString();
    }
}
