package io.filereplication.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.config.NodeKeys;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.LocalCluster;
import io.filereplication.s3.Call;
import io.filereplication.testing.FreePorts;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Commands and S3 on the same node. */
@Tag("slow")
class S3CommandsTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String SECRET = "0123456789abcdefghij";
    private static final String KEYS = "[a]\naws_access_key_id = a\naws_secret_access_key = " + SECRET + "\n";

    @TempDir
    static Path home;

    private static Path keys;
    private static int port;

    @AutoClose
    private static final LocalCluster cluster = new LocalCluster(TIMEOUT);

    @BeforeAll
    static void startNode() throws Exception {
        keys = Files.writeString(Files.createTempFile(home, "keys", ""), KEYS);
        port = FreePorts.next();
        cluster.startFrNode(
                home,
                Map.of(
                        NodeKeys.S3,
                        "127.0.0.1:" + port,
                        NodeKeys.S3_KEYS,
                        keys.toString(),
                        NodeKeys.S3_DOMAINS,
                        "s3.test"));
    }

    private static void awaitStatus(ExitCode code) {
        await().atMost(TIMEOUT).until(() -> fr("status", "--check").code() == code.number());
    }

    private static Said fr(String... arguments) {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("--dir", home.toString()));
        return Said.run("", all);
    }

    private static Call call(String method, String key) {
        return new Call(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), Instant.now(), method, "/" + key)
                .key("a", SECRET)
                .header("host", "shop.s3.test");
    }

    private static void awaitNextSecond() {
        long second = Instant.now().getEpochSecond();
        await().atMost(TIMEOUT).until(() -> Instant.now().getEpochSecond() > second);
    }

    @Test
    void movedAndRestoredContentCountsAsModified(@TempDir Path backups) throws Exception {
        List<String> names = List.of("moved", "undone", "backed-up");
        call("PUT", "").send();
        for (String key : List.of("next", "undone", "backed-up")) {
            call("PUT", key).body("right").send();
        }
        fr("backup", backups.toString()).succeeds();
        awaitNextSecond();
        for (String key : names) {
            call("PUT", key).body("wrong").send();
        }
        String seen = call("HEAD", "backed-up").send().headers().get("last-modified");
        awaitNextSecond();

        fr("mv", "--force", "shop/next", "shop/moved").succeeds();
        fr("restore", "shop/undone", "--replace").succeeds();
        fr("restore", "--from", backups.toString(), "shop/backed-up", "--replace")
                .succeeds();

        for (String key : names) {
            assertThat(call("GET", key).header("if-modified-since", seen).send().body())
                    .as(key)
                    .isEqualTo("right");
        }
        // The file does not differ from the backup, although it has a newer time.
        fr("restore", "--from", backups.toString(), "shop/backed-up").succeeds();
    }

    @Test
    void duShowsUnfinishedUploadsBesideItsTotalUntilTheyAreAborted() throws Exception {
        call("PUT", "").send();
        String total = fr("du").succeeds().out();
        String upload = "dump?uploadId=" + call("POST", "dump?uploads").send().first("UploadId");
        call("PUT", upload + "&partNumber=1").body("123").send();
        long firstPartBefore = System.currentTimeMillis();
        call("PUT", upload + "&partNumber=2").body("4567").send();

        Said du = fr("du").succeeds();
        assertThat(du.out()).isEqualTo(total);
        assertThat(du.err()).contains("Unfinished S3 uploads have another 7 B in 2 parts");
        assertThat(fr("du", "shop/").err()).isEmpty();
        assertThat(fr("du", "--quiet").err()).isEmpty();
        long minAgeMillis = System.currentTimeMillis() - firstPartBefore;
        JsonObject uploads = fr("du", "--depth=0", "--json").json().get(0).getAsJsonObject("uploads");
        assertThat(uploads.get("parts").getAsLong()).isEqualTo(2);
        assertThat(uploads.get("size_bytes").getAsLong()).isEqualTo(7);
        assertThat(uploads.get("oldest_age_ms").getAsLong()).isGreaterThanOrEqualTo(minAgeMillis);

        assertThat(call("DELETE", upload).send().status()).isEqualTo(204);
        await().atMost(TIMEOUT).until(() -> !fr("du").err().contains("uploads"));
        assertThat(fr("du", "--json").out()).contains("\"uploads\":{\"parts\":0,\"size_bytes\":0,\"oldest_age_ms\":0}");
    }

    @Test
    void anInvalidFileOfKeysFailsTheCheck() throws Exception {
        Files.writeString(keys, KEYS + "acess = read");
        awaitStatus(ExitCode.NOT_WELL);
        assertThat(fr("status").out()).contains("lost its S3 key", "Line 4 ");

        Files.writeString(keys, KEYS);
        awaitStatus(ExitCode.OK);
    }
}
