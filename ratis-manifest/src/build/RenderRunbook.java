import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.commonmark.Extension;
import org.commonmark.ext.gfm.tables.TablesExtension;
import org.commonmark.ext.heading.anchor.HeadingAnchorExtension;
import org.commonmark.node.AbstractVisitor;
import org.commonmark.node.Image;
import org.commonmark.node.Link;
import org.commonmark.node.Node;
import org.commonmark.parser.Parser;
import org.commonmark.renderer.html.HtmlRenderer;

/**
 * Renders Markdown files into one HTML fragment. The first argument is the fragment, and the others are the files. The
 * build runs this, and no jar contains it.
 */
final class RenderRunbook {
    public static void main(String[] args) throws IOException {
        List<Path> pages = List.of(args).stream().skip(1).map(Path::of).toList();
        List<String> names =
                pages.stream().map(page -> page.getFileName().toString()).toList();
        StringBuilder markdown = new StringBuilder();
        for (Path page : pages) {
            markdown.append(Files.readString(page)).append('\n');
        }
        List<Extension> extensions = List.of(TablesExtension.create(), HeadingAnchorExtension.create());
        Node document = Parser.builder().extensions(extensions).build().parse(markdown.toString());
        document.accept(new AbstractVisitor() {
            /** A node serves no other document, so only the text of a link to one stays. */
            @Override
            public void visit(Link link) {
                String[] target = link.getDestination().split("#", 2);
                if (target.length == 2 && (target[0].isEmpty() || names.contains(target[0]))) {
                    link.setDestination("#" + target[1]);
                    return;
                }
                while (link.getFirstChild() != null) {
                    link.insertBefore(link.getFirstChild());
                }
                link.unlink();
            }

            /** A node serves no pictures. */
            @Override
            public void visit(Image image) {
                image.unlink();
            }
        });
        Path html = Path.of(args[0]);
        Files.createDirectories(html.getParent());
        Files.writeString(
                html, HtmlRenderer.builder().extensions(extensions).build().render(document));
    }
}
