package io.filereplication.node.http;

import static io.filereplication.node.http.StatusPageTest.N1;
import static io.filereplication.node.http.StatusPageTest.N2;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The pages in a real browser. {@code -Dscreenshots=DIRECTORY} keeps pictures. */
@Tag("long")
class StatusPageInBrowserTest {
    @TempDir
    static Path directory;

    private static Browser browser;

    @BeforeAll
    static void open() throws Exception {
        Optional<Path> program = Browser.installed();
        assumeTrue(program.isPresent(), "There is no Chromium on the PATH. Install one, or name it with -Dbrowser=");
        browser = new Browser(program.get(), Files.createDirectory(directory.resolve("profile")));
    }

    @AfterAll
    static void close() throws Exception {
        if (browser != null) {
            browser.close();
        }
    }

    private static RaftPeer peer(String id) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
    }

    /** The security policy of the real endpoint must let the style pass. */
    @Test
    void aNodeShowsItsDeadMemberAndRefreshesWithoutAComplaintOfTheBrowser() throws Exception {
        RaftPeer self = peer("n1");
        try (FileReplicationNode node = FileReplicationNode.newBuilder()
                        .setPeer(self)
                        .setGroup(RaftGroup.valueOf(RaftGroupId.randomId(), self, peer("n2")))
                        .setStorageRoot(directory.resolve("files"))
                        .setRaftDirectory(directory.resolve("raft"))
                        .setSecrets(ClusterSecrets.of(
                                "k", "a secret of more than thirty-two bytes".getBytes(StandardCharsets.UTF_8)))
                        .build();
                HttpEndpoint endpoint =
                        HttpEndpoint.open(node, "sales", new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))) {
            node.start();

            browser.show(URI.create("http://127.0.0.1:" + endpoint.address().getPort() + "/"), 1200, 800, false);
            int loads = browser.loads();

            // The page may be loading again at any moment.
            await().atMost(Duration.ofSeconds(60)).ignoreExceptions().untilAsserted(() -> {
                assertThat(text("document.title")).startsWith("✖ ");
                assertThat(text("document.querySelector('.problems').innerText"))
                        .contains("n2 does not answer");
                assertThat(text("getComputedStyle(document.querySelector('.problems li')).borderLeftStyle"))
                        .isEqualTo("solid");
            });
            browser.awaitLoad(loads);
            assertThat(browser.complaints()).isEmpty();
        }
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "wide, 1280, 900, false",
        "dark, 1280, 900, true",
        "narrow, 1000, 900, false",
        "phone, 360, 740, false",
        "dark phone, 360, 740, true"
    })
    void aProblemIsOnTheFirstScreenAndNothingIsCutOff(String name, int width, int height, boolean dark)
            throws Exception {
        StatusPage page = StatusPageTest.page(
                Set.of(),
                StatusPageTest.node(N1, List.of(), List.of()),
                StatusPageTest.node(
                        N2,
                        List.of(),
                        List.of(StatusPageTest.failure("a/" + "long".repeat(50) + ".parquet", "n1 has no copy"))));

        browser.show(saved(name, page.html()), width, height, dark);
        keep(name);

        assertThat(number("document.documentElement.scrollWidth")).isLessThanOrEqualTo(width);
        assertThat(number("document.querySelector('.problems li').getBoundingClientRect().bottom"))
                .isLessThan(height);
        assertThat(text("getComputedStyle(document.body).backgroundColor"))
                .isEqualTo(dark ? "rgb(13, 17, 23)" : "rgb(255, 255, 255)");
    }

    /** A page from a file has no security policy, so only the escaping protects it. */
    @Test
    void aProblemRunsNoScript() throws Exception {
        String evil = "<img src=x onerror=\"document.title='owned'\"><script>document.title='owned'<|script>";
        StatusPage page = StatusPageTest.page(
                Set.of(),
                StatusPageTest.node(N1, List.of(evil), List.of(StatusPageTest.failure(evil, evil.replace('|', '/')))));

        browser.show(saved("evil", page.html()), 1200, 800, false);

        assertThat(text("document.title")).startsWith("✖ ");
        assertThat(number("document.images.length + document.scripts.length")).isZero();
        assertThat(text("document.body.innerText")).contains(evil);
    }

    @Test
    void theRunbookFitsOnAPhone() throws Exception {
        Runbook runbook = Runbook.load();

        browser.show(saved("runbook", runbook.page()), 360, 740, false);
        keep("runbook");

        assertThat(number("document.documentElement.scrollWidth")).isLessThanOrEqualTo(360);
    }

    /** Saves a page that does not refresh itself. */
    private static URI saved(String name, String html) throws IOException {
        String still = html.replaceAll("<meta http-equiv=\"refresh\"[^>]*>", "");
        return Files.writeString(directory.resolve(name.replace(' ', '-') + ".html"), still)
                .toUri();
    }

    private static String text(String script) {
        return browser.evaluate(script).getAsString();
    }

    private static double number(String script) {
        return browser.evaluate(script).getAsDouble();
    }

    private static void keep(String name) throws IOException {
        String pictures = System.getProperty("screenshots");
        if (pictures != null) {
            Files.write(Path.of(pictures, name.replace(' ', '-') + ".png"), browser.screenshot());
        }
    }
}
