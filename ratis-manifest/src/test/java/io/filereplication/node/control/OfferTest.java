package io.filereplication.node.control;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.node.control.proto.ControlProtocol.OfferProto;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A node opens an offered file only if it finds the file that the command found. */
class OfferTest {
    @TempDir
    Path directory;

    private Path source;

    @BeforeEach
    void createSource() throws IOException {
        source = Files.writeString(directory.resolve("source"), "some bytes");
    }

    /** Returns null if the node does not open the file. */
    private static String read(OfferProto offer) throws IOException {
        try (FileChannel file = Offer.open(offer)) {
            if (file == null) {
                return null;
            }
            try (InputStream bytes = Channels.newInputStream(file)) {
                return new String(bytes.readAllBytes(), StandardCharsets.UTF_8);
            }
        }
    }

    @Test
    void theSameFileIsOpened() throws Exception {
        assertThat(read(Offer.of(source))).isEqualTo("some bytes");
    }

    @Test
    void aFileThatWasReplacedOrChangedOrDeletedIsNotOpened() throws Exception {
        OfferProto first = Offer.of(source);
        Path other = Files.writeString(directory.resolve("other"), "some bytes");
        Files.setLastModifiedTime(other, Files.getLastModifiedTime(source));
        Files.move(other, source, StandardCopyOption.REPLACE_EXISTING);
        assertThat(read(first)).as("replaced").isNull();

        OfferProto second = Offer.of(source);
        Files.writeString(source, " and more", StandardOpenOption.APPEND);
        assertThat(read(second)).as("changed").isNull();

        OfferProto third = Offer.of(source);
        Files.delete(source);
        assertThat(read(third)).as("deleted").isNull();
    }

    @Test
    void theCommandFollowsSymbolicLinksAndTheNodeDoesNot() throws Exception {
        Path link = Files.createSymbolicLink(directory.resolve("link"), source);
        OfferProto offer = Offer.of(link);
        assertThat(read(offer)).isEqualTo("some bytes");

        Path moved = Files.move(source, directory.resolve("moved"));
        Files.createSymbolicLink(source, moved);
        assertThat(read(offer)).as("the path is a link now").isNull();
        assertThat(read(offer.toBuilder().setPath(link.toString()).build()))
                .as("the offer contains a link")
                .isNull();
    }

    @Test
    void aFileThatTheNodeMayNotReadIsNotOpened() throws Exception {
        OfferProto offer = Offer.of(source);
        Files.setPosixFilePermissions(source, PosixFilePermissions.fromString("---------"));

        // Root may read every file.
        assertThat(read(offer)).isEqualTo(Files.isReadable(source) ? "some bytes" : null);
    }

    @Test
    void onlyRegularFilesAreOffered() throws Exception {
        for (Path other : new Path[] {directory, Path.of("/dev/null"), directory.resolve("none")}) {
            assertThat(Offer.of(other)).as("%s", other).isEqualTo(OfferProto.getDefaultInstance());
        }
        assertThat(read(OfferProto.getDefaultInstance())).isNull();
    }
}
