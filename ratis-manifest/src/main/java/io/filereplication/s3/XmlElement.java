package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Utf8;
import io.filereplication.s3.S3Exception.Code;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import javax.xml.stream.XMLInputFactory;
import javax.xml.stream.XMLStreamConstants;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamReader;

/**
 * An element of the XML in a request. Names have no namespace, and only an element without children has a text, exactly
 * as it was sent.
 */
record XmlElement(String name, String text, List<XmlElement> children) {
    private static final int MAX_DEPTH = 8;
    /** Enough for 10,000 parts with all their fields. */
    private static final int MAX_ELEMENTS = 100_000;

    /** Enough for the longest path. */
    private static final int MAX_TEXT_CHARS = 4_096;

    private static final int MAX_ATTRIBUTES = 16;

    /**
     * Parses a UTF-8 document whose root has the name {@code root}. Rejects a DTD, and thereby all entities of its own.
     */
    static XmlElement parse(ByteBuffer bytes, String root) throws S3Exception {
        XMLInputFactory factory = XMLInputFactory.newDefaultFactory();
        factory.setProperty(XMLInputFactory.SUPPORT_DTD, false);
        factory.setProperty(XMLInputFactory.IS_SUPPORTING_EXTERNAL_ENTITIES, false);
        // The parser's time for namespaces grows with the square of their number. This way they count as attributes.
        factory.setProperty(XMLInputFactory.IS_NAMESPACE_AWARE, false);
        factory.setProperty(
                "http://www.oracle.com/xml/jaxp/properties/elementAttributeLimit", String.valueOf(MAX_ATTRIBUTES));
        try {
            // The JDK's parser prints some errors of encodings and DTDs to the standard error, so it never sees either.
            String text = UTF_8.newDecoder().decode(bytes).toString();
            if (text.contains("<!DOCTYPE")) {
                throw malformed("it has a DTD", root);
            }
            XMLStreamReader reader = factory.createXMLStreamReader(new StringReader(Utf8.withoutByteOrderMark(text)));
            reader.nextTag();
            XmlElement element = read(reader, 1, new AtomicInteger(), root);
            while (reader.hasNext()) {
                reader.next();
            }
            if (!element.name().equals(root)) {
                throw malformed("its root is " + quote(element.name()), root);
            }
            return element;
        } catch (CharacterCodingException | XMLStreamException e) {
            throw malformed(
                    "it is not well-formed UTF-8 XML with at most " + MAX_ATTRIBUTES + " attributes in an element",
                    root);
        }
    }

    private static XmlElement read(XMLStreamReader reader, int depth, AtomicInteger count, String root)
            throws XMLStreamException, S3Exception {
        if (depth > MAX_DEPTH || count.incrementAndGet() > MAX_ELEMENTS) {
            throw malformed("it has more than " + MAX_DEPTH + " levels or " + MAX_ELEMENTS + " elements", root);
        }
        String name = reader.getLocalName().substring(reader.getLocalName().indexOf(':') + 1);
        StringBuilder text = new StringBuilder();
        List<XmlElement> children = new ArrayList<>();
        for (int event = reader.next(); event != XMLStreamConstants.END_ELEMENT; event = reader.next()) {
            if (event == XMLStreamConstants.START_ELEMENT) {
                children.add(read(reader, depth + 1, count, root));
            } else if (event != XMLStreamConstants.COMMENT && reader.hasText() && text.length() <= MAX_TEXT_CHARS) {
                text.append(reader.getText());
            }
        }
        if (children.isEmpty() && text.length() > MAX_TEXT_CHARS) {
            throw malformed(quote(name) + " has more than " + MAX_TEXT_CHARS + " characters", root);
        }
        return new XmlElement(name, children.isEmpty() ? text.toString() : "", List.copyOf(children));
    }

    static S3Exception malformed(String why, String root) {
        return Code.MALFORMED_XML.because("The body is rejected, because " + why + ": send a valid " + root);
    }

    List<XmlElement> all(String child) {
        return children.stream().filter(each -> each.name.equals(child)).toList();
    }

    /** Returns the text of the first such child, or the empty text. */
    String textOf(String child) {
        List<XmlElement> found = all(child);
        return found.isEmpty() ? "" : found.get(0).text;
    }
}
