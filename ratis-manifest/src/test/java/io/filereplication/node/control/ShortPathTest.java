package io.filereplication.node.control;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The ways to a socket whose path is too long for an address. */
class ShortPathTest {
    private static final Path ELSEWHERE = Path.of("/elsewhere");
    private static final List<String> UNUSABLE = List.of("/dev/null");

    private static Path socketOf(int bytes) {
        return Path.of("/" + "d".repeat(bytes - 3), "s");
    }

    @Test
    void aPathThatFitsOnMacOsNeedsNoLink() throws Exception {
        try (ShortPath path = ShortPath.to(socketOf(102), ELSEWHERE, List.of("/tmp"))) {
            assertThat(path.address().getPath()).isEqualTo(socketOf(102));
        }
    }

    @Test
    void aLongerPathGetsALinkInTheFirstSuitableDirectoryUntilItIsClosed(@TempDir Path directory) throws Exception {
        Path tooLong = Files.createDirectory(directory.resolve("t".repeat(90)));
        Path link;
        try (ShortPath path =
                ShortPath.to(socketOf(103), ELSEWHERE, List.of("/dev/null", tooLong.toString(), "/tmp"))) {
            link = path.address().getPath().getParent();

            assertThat(link).hasParentRaw(Path.of("/tmp"));
            assertThat(Files.readSymbolicLink(link)).isEqualTo(socketOf(103).getParent());
        }
        assertThat(Files.exists(link, LinkOption.NOFOLLOW_LINKS)).isFalse();
    }

    @Test
    void aSocketBelowTheWorkingDirectoryNeedsNoTemporaryDirectory() throws Exception {
        Path working = socketOf(200).getParent();

        try (ShortPath path = ShortPath.to(working.resolve("n1/s"), working, UNUSABLE)) {
            assertThat(path.address().getPath()).isEqualTo(Path.of("n1/s"));
        }
    }

    @Test
    void withoutATemporaryDirectoryTheLimitIsThatOfLinux() throws Exception {
        try (ShortPath path = ShortPath.to(socketOf(106), ELSEWHERE, UNUSABLE)) {
            assertThat(path.address().getPath()).isEqualTo(socketOf(106));
        }
        assertThatThrownBy(() -> ShortPath.to(socketOf(107), ELSEWHERE, UNUSABLE))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContainingAll(socketOf(107).toString(), "TMPDIR");
    }
}
