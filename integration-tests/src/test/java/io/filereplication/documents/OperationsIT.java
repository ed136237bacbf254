package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.cluster.TestCertificates;
import io.filereplication.metrics.Catalogue;
import io.filereplication.metrics.PrometheusText;
import io.filereplication.testing.PrometheusParser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests docs/runbook.md and docs/operations.md. The test causes each incident, runs the document's commands, and checks
 * the result. The nodes run the command-line jar, with settings from files and mutual TLS.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc and GNU tools")
@Tag("long")
class OperationsIT {
    private static final Path DOCUMENT = Documents.root().resolve("docs/runbook.md");
    private static final String FULL_DISK = "The disk is full";
    private static final int ROOM_MIB = 64;

    @TempDir
    Path home;

    /** For each heading, in the test's order: a script that causes the incident, and one that checks the repair. */
    private static final Map<String, List<String>> AROUND = around();

    private static Map<String, List<String>> around() {
        Map<String, List<String>> around = new LinkedHashMap<>();
        around.put("Three nodes with settings files", List.of("""
                [ -z "${TMPFS:-}" ] || { mkdir -p /tmp/operations/n2/files && mount -t tmpfs -o size=$TMPFS none /tmp/operations/n2/files; }
                """, """
                same() { for n in "${@:2}"; do until cmp -s $1 $n/files/$1; do sleep 1; done; done; }
                mkdir reports archive
                head -c 6000000 /dev/urandom > reports/large
                seq 1000 > reports/small
                fr put reports/large reports/large --dir n1 --copies 3
                fr put reports/small reports/small --dir n2 --copies 3
                exec 3<> /dev/tcp/127.0.0.1/6103
                printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' >&3
                cat <&3 > metrics
                exec 3>&-
                """));
        around.put("Enable TLS on a running cluster", List.of("", """
                for n in n1 n2 n3; do grep 'mutual TLS from the secret' $n/log; done
                """));
        around.put("A node lost its files", List.of("""
                kill -9 $(cat n3/pid); wait $(cat n3/pid) || true
                rm -rf n3/files
                """, "same reports/large n3; same reports/small n3\n"));
        around.put("Rotate the secret", List.of("", """
                fr put reports/small reports/rotated --dir n2 --copies 3
                fr status --dir n1 --json --timeout 60s > rotated
                if grep ^k1: n?/secret; then exit 1; fi
                """));
        around.put(
                "A member has a different secret or TLS setting",
                List.of("""
                stop n2
                printf 'node.tls.%s\\n' key=key.pem certificate=certificate.pem trust=authority.pem >> n2/node.properties
                # As with noexec on the temporary directory.
                JDK_JAVA_OPTIONS=-Dorg.apache.ratis.thirdparty.io.netty.handler.ssl.noOpenSsl=true start n2
                fr put reports/small reports/unseen --dir n1 --copies 2
                until fr status --dir n1 | tee refused | grep 'it uses TLS with certificates'; do sleep 1; done
                fr ls reports/unseen --local --dir n2 > listed
                ls n2/files/reports >> listed
                """, "cp reports/small reports/unseen; same reports/unseen n2\n"));
        around.put("Undo a delete", List.of("""
                fr rm reports/large --dir n1
                while [ -e n1/files/reports/large ]; do sleep 1; done
                fr put reports/small reports/input --dir n1
                fr change --put reports/small=reports/merged --rm reports/input --dir n1
                until fr restore --list reports/ --dir n1 | grep reports/input; do sleep 1; done
                """, """
                same reports/large n1 n2 n3
                test ! -e n1/files/reports/input
                fr rm reports/merged --dir n1
                """));
        around.put("Erase a file permanently", List.of("""
                echo 'a leaked password' | fr put - config/passwords.txt --dir n1 --copies 3
                """, """
                if grep -r 'a leaked password' n1 n2 n3; then exit 1; fi
                """));
        around.put(FULL_DISK, List.of("""
                for year in 2019 2020 2021; do
                  head -c 20000000 /dev/urandom > archive/$year
                  fr put archive/$year archive/$year --dir n1 --copies 2
                done
                until fr status --dir n2 --local | grep 'do not fit on this disk'; do sleep 1; done
                """, "same archive/2020 n2; same archive/2021 n2\n"));
        around.put("A checksum does not match", List.of("""
                chmod u+w n1/files/reports/small
                printf x | dd of=n1/files/reports/small conv=notrunc
                if cmp reports/small n1/files/reports/small; then exit 1; fi
                """, "same reports/small n1\n"));
        around.put("Stop a node for maintenance", List.of("", ""));
        around.put(
                "Replace a node that lost its Raft directory",
                List.of("""
                kill -9 $(cat n3/pid); wait $(cat n3/pid) || true
                rm -rf n3
                """, "same reports/large n4; same reports/small n4\n"));
        around.put("Recover from the permanent loss of the quorum", List.of("""
                for n in n2 n4; do kill -9 $(cat $n/pid); wait $(cat $n/pid) || true; done
                rm n2/raft/*/current/log_*
                if fr member recover --force --dir n1; then exit 1; fi
                """, """
                fr put reports/small reports/recovered --dir n1 --copies 2
                cmp reports/large n2/files/reports/large
                for n in n1 n2; do stop $n; done
                fr member recover --json --dir n2 > recovered
                """));
        return around;
    }

    /** Leaves out the full disk if this user cannot mount a file system. */
    @Test
    void everyIncidentIsRepairedByTheDocumentsCommands() throws Exception {
        List<String> shell = shellWithMounts();
        try (ShellScript script = new ShellScript(home, "/tmp/operations")) {
            makeNodes(script);
            script.add("room of n2", shell.isEmpty() ? "" : "TMPFS=" + ROOM_MIB + "m\n");
            for (Documents.Block block : blocks()) {
                if (!block.heading().equals(FULL_DISK) || !shell.isEmpty()) {
                    List<String> around = AROUND.get(block.heading());
                    script.add("before " + block.heading(), around.get(0))
                            .add(block)
                            .add("after " + block.heading(), around.get(1));
                }
            }
            List<String> command = new ArrayList<>(shell);
            command.add("bash");

            String said = script.run(command.toArray(String[]::new));

            assertThat(said).contains("1 damaged, 0 missing; 1 repaired, 0 remaining");
            Path cluster = script.cluster();
            assertThat(Files.readString(cluster.resolve("rotated")))
                    .contains("\"well\":true", "\"auth_failure\":0")
                    .doesNotContainPattern("\"auth_failure\":[1-9]");
            assertThat(Files.readString(cluster.resolve("refused"))).contains("n2 does not answer");
            assertThat(Files.readString(cluster.resolve("listed"))).doesNotContain("unseen");
            assertThat(Files.readString(cluster.resolve("recovered")))
                    .contains("\"members\":[\"n1\",\"n2\"]", "\"missing_files\":0", "\"recovered\":false");
            assertExported(Files.readString(cluster.resolve("metrics")));
        }
    }

    /** The shell blocks of both documents that no other test runs, in the order of {@link #AROUND}. */
    private static List<Documents.Block> blocks() throws IOException {
        List<Documents.Block> blocks = new ArrayList<>(Documents.blocks(DOCUMENT, "sh"));
        blocks.addAll(Documents.blocks(DOCUMENT.resolveSibling("operations.md"), "sh"));
        blocks.removeIf(block -> RunbookKeepsFilesIT.HEADINGS.contains(block.heading()));
        assertThat(blocks).map(Documents.Block::heading).containsExactlyInAnyOrderElementsOf(AROUND.keySet());
        List<String> order = List.copyOf(AROUND.keySet());
        blocks.sort(Comparator.comparingInt(block -> order.indexOf(block.heading())));
        return blocks;
    }

    /** The HTTP endpoint exports exactly the metrics of the catalogue. */
    private static void assertExported(String answer) {
        int body = answer.indexOf("\r\n\r\n");
        assertThat(answer).startsWith("HTTP/1.1 200");
        Map<String, PrometheusParser.Family> families = PrometheusParser.parse(answer.substring(body + 4));
        assertThat(families.keySet())
                .containsExactlyElementsOf(
                        Catalogue.all().stream().map(PrometheusText::nameOf).toList());
        Catalogue.all().stream()
                .filter(metric -> metric.description().labels().isEmpty())
                .map(PrometheusText::nameOf)
                .forEach(name -> assertThat(families.get(name).samples().keySet())
                        .isNotEmpty()
                        .allSatisfy(series -> assertThat(series.labels())
                                .containsEntry("node", "n1")
                                .containsKey("group")));
    }

    /**
     * Creates the nodes' directories. The nodes begin without TLS, and get it in the first incident. The certificate is
     * for another incident.
     */
    private void makeNodes(ShellScript script) throws Exception {
        String settings = Documents.blocks(DOCUMENT, "properties").get(0).text();
        for (String node : List.of("n1", "n2", "n3")) {
            Path directory = Files.createDirectories(script.cluster().resolve(node));
            String own =
                    settings.replace("node.id = n1", "node.id = " + node).replace(":6103", ":6" + node.charAt(1) + "03")
                            + "file.replication.insecure.network = true\n";
            Files.writeString(directory.resolve("node.properties"), script.here(own));
        }
        new TestCertificates("n2").writePem("n2", script.cluster().resolve("n2"));
        script.add("the secret", """
                fr secret generate /tmp/operations/n1/secret
                for n in n2 n3; do cp -p /tmp/operations/n1/secret /tmp/operations/$n/secret; done
                """);
    }

    /**
     * The disk has few inodes, and another program takes all but five. The big file then uses up the budget of the old
     * views.
     */
    @Test
    void followedViewsSurviveAFullDiskAndStayWithinTheirBudget() throws Exception {
        List<String> shell = new ArrayList<>(shellWithMounts());
        assumeTrue(!shell.isEmpty(), "a small file system can be mounted: root, or user namespaces");
        shell.add("bash");
        try (ShellScript script = new ShellScript(home, "/tmp/operations")) {
            String said = script.add("views", """
                    mkdir -p /tmp/operations/n1/disk && cd /tmp/operations
                    mount -t tmpfs -o size=200m,nr_inodes=600 none n1/disk
                    await() { for _ in $(seq 600); do "$@" && return; sleep 0.2; done; cat said; false; }
                    fr secret generate n1/secret
                    echo 'node.files = disk/files' > n1/node.properties
                    fr node --id n1 --peer n1=127.0.0.1:6101:6102 --http off --dir n1 > n1/log 2>&1 &
                    await fr catch-up --dir n1
                    for d in $(seq 10); do mkdir -p db/$d; echo $d > db/$d/file; done
                    head -c 30000000 /dev/zero > db/big
                    fr put -r db db/ --dir n1
                    mkdir n1/disk/views n1/disk/other
                    for n in $(seq 600); do touch n1/disk/other/$n 2> /dev/null || break; done
                    rm n1/disk/other/{1..5}
                    fr view db/ n1/disk/views --follow --interval 100ms --keep 8s --dir n1 > said 2>&1 &
                    await grep -q 'The disk is full' said
                    rm -r n1/disk/other
                    await test -e n1/disk/views/current/db/big
                    fr rm db/big --dir n1
                    await grep -q 'views are made less often' said
                    fr put db/1/file db/new --dir n1
                    await test -e n1/disk/views/current/db/new
                    test -z "$(find n1/disk/views -name big)"
                    cat said
                    """).run(shell.toArray(String[]::new));

            assertThat(said).containsOnlyOnce("The disk is full").contains("give a shorter --keep");
        }
    }

    /** Command prefix that allows private mounts. Empty if this user has no such right. */
    private List<String> shellWithMounts() throws InterruptedException {
        for (List<String> shell :
                List.of(List.of("unshare", "--mount"), List.of("unshare", "--user", "--map-root-user", "--mount"))) {
            List<String> command = new ArrayList<>(shell);
            command.addAll(List.of("mount", "-t", "tmpfs", "-o", "size=1m", "none", home.toString()));
            try {
                Process process =
                        new ProcessBuilder(command).redirectErrorStream(true).start();
                process.getInputStream().readAllBytes();
                if (process.waitFor() == 0) {
                    return shell;
                }
            } catch (IOException noSuchCommand) {
                return List.of();
            }
        }
        return List.of();
    }
}
