import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.commonmark.Extension;
import org.commonmark.ext.gfm.tables.TablesExtension;
import org.commonmark.ext.heading.anchor.HeadingAnchorExtension;
import org.commonmark.node.AbstractVisitor;
import org.commonmark.node.Link;
import org.commonmark.node.Node;
import org.commonmark.parser.Parser;
import org.commonmark.renderer.html.HtmlRenderer;

/** Renders the Markdown file {@code args[0]} into the HTML fragment {@code args[1]}. The build runs this, and no jar contains it. */
final class RenderRunbook {
    public static void main(String[] args) throws IOException {
        List<Extension> extensions = List.of(TablesExtension.create(), HeadingAnchorExtension.create());
        Node document = Parser.builder().extensions(extensions).build().parse(Files.readString(Path.of(args[0])));
        document.accept(new AbstractVisitor() {
            /** A node serves no other document, so only the text of a link to one stays. */
            @Override
            public void visit(Link link) {
                if (!link.getDestination().startsWith("#")) {
                    while (link.getFirstChild() != null) {
                        link.insertBefore(link.getFirstChild());
                    }
                    link.unlink();
                }
            }
        });
        Path html = Path.of(args[1]);
        Files.createDirectories(html.getParent());
        Files.writeString(html, HtmlRenderer.builder().extensions(extensions).build().render(document));
    }
}
