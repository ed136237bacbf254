package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Jvm;
import io.filereplication.plugin.FileReplicationNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.Reader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

/**
 * Takes the runbook's procedures on the clusters that docs/node.md makes: nodes in a service, with names in place of
 * fixed ids. The secret, the settings and the shell blocks come from the documents, and {@link #follow} spells out the
 * steps that the runbook gives in prose. Each procedure starts from the state that the previous one has left.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc and GNU tools")
class NodeRunbookIT {
    private static final String NODE = "docs/node.md";
    private static final String RUNBOOK = "docs/runbook.md";
    private static final String ROTATE = "Rotate the secret";
    private static final String RECOVER = "Recover from the permanent loss of the quorum";

    /** Holds the settings of a service. Its name is not node.properties, because {@code fr} would read that file. */
    private static final String SETTINGS = "settings";

    /** {@code works NODE...} puts a new file on each node, and waits until all of them have all files. */
    private static final String FUNCTIONS = """
            set -E; trap 'echo "failed: $BASH_COMMAND"; tail -n 40 services.log' ERR
            tell() { echo "$@" >&"${SERVICES[1]}"; read -r -t 300 -u "${SERVICES[0]}"; }
            start() { ln -sf ../services.log $1/log; tell start $1; }
            stop() { tell stop $1; }
            await() { for _ in $(seq 180); do "$@" > awaited 2>&1 && return; sleep 1; done; cat awaited; false; }
            ids() { fr status --dir $1 --json --timeout 60s | grep -oP '"id":"\\K[^"]+' | sort -u | xargs; }
            has_members() { ids $1 | grep -xE "$2"; }
            works() {
              local n
              for n; do
                await fr status --dir $n --check
                fr put a.csv written/$((++puts)) --dir $n --copies $#
              done
              for n; do fr catch-up --dir $n; cmp a.csv $n/files/sales/2026/a.csv; done
            }
            puts=0
            seq 1000 > a.csv
            """;

    private ShellScript script;

    @BeforeEach
    void startTheProcessOfTheServices(@TempDir Path home) {
        String java = Jvm.command(Services.class.getName()).stream()
                .map(word -> "'" + word + "'")
                .collect(Collectors.joining(" "));
        script = new ShellScript(home, "/tmp/operations")
                .add("services", """
                        mkdir /tmp/operations && cd /tmp/operations
                        coproc SERVICES { exec %s 2> services.log; }
                        """.formatted(java))
                .add("functions", FUNCTIONS);
    }

    @AfterEach
    void endTheCommands() throws IOException {
        script.close();
    }

    @Test
    @Tag("long")
    void theRunbookWorksOnThreeNodes() throws Exception {
        startThreeNodes(documentedSecret());
        // The first run ends in step 3, when only n1 has deleted the old secret.
        script.add("an interrupted rotation", block(RUNBOOK, ROTATE).replace("\n  done\n", """

                    [ $step != 3 ] || break
                  done
                """));
        run(RUNBOOK, ROTATE, "cmp n1/secret n2/secret; cmp n1/secret n3/secret; works n1 n2 n3");
        run("docs/cli.md", "Backup", "works n1 n2 n3");
        // All later procedures meet a generated id, and the survivor of the recovery has it.
        follow("Replace a node that lost its Raft directory", """
                stop n1
                mv n1 lost && mkdir n1 && cp -p lost/secret lost/settings n1
                start n1
                await has_members n2 'n1-[a-z0-9]+ n2 n3'
                works n1 n2 n3
                """);
        follow("Change the addresses of nodes", """
                for n in 1 2 3; do stop n$n; done
                sed -i 's/:6101:6102/:6104:6105/; s/:6201:6202/:6204:6205/; s/:6301:6302/:6304:6305/' n?/settings
                for n in 1 2 3; do start n$n; done
                works n1 n2 n3
                """);
        follow("Add a node", """
                mkdir n4 && cp -p n1/secret n4
                sed '/^node.peers/s/$/, n4=127.0.0.1:6401:6402/; /^node.machine/s/n1/n4/' n1/settings > n4/settings
                start n4
                await has_members n1 'n1-[a-z0-9]+ n2 n3 n4'
                works n1 n4
                """);
        follow("The Raft directory belongs to another member", """
                fr member remove n4 --dir n1
                stop n4
                mv n4/raft n4/raft.old
                sed -i 's/n4/renamed/' n4/settings
                start n4
                await has_members n1 'n1-[a-z0-9]+ n2 n3 renamed'
                works n1 n4
                """);
        follow("Remove a node permanently", """
                fr member remove renamed --dir n1
                stop n4
                await has_members n1 'n1-[a-z0-9]+ n2 n3'
                works n1 n2 n3
                """);
        script.add("two nodes fail", "stop n2; stop n3; rm n2/raft/*/current/log_*\n");
        run(RUNBOOK, RECOVER, """
                sed -i '/^node.peers/s/, n3=.*//' n[12]/settings
                for n in n1 n2; do stop $n; start $n; done
                works n1 n2
                has_members n1 'n1-[a-z0-9]+ n2'
                """);

        script.run("bash");
    }

    @Test
    @Tag("slow")
    void theRunbookWorksOnOneNode() throws Exception {
        script.add("the secret", documentedSecret() + "mv data n1\n").add("the settings", writeSettings(ofFirstNode()));
        script.add("the start", "start n1\nfr put a.csv sales/2026/a.csv --dir n1\n");
        String rotation = block(RUNBOOK, ROTATE).replace("n1 n2 n3", "n1");
        script.add(ROTATE, rotation + "cp n1/secret first-rotation\n");
        script.add("a second rotation", rotation + """
                test "$(cut -d: -f1 first-rotation n1/secret | sort -u | wc -l)" = 2
                works n1
                """);
        run("docs/cli.md", "Backup", "works n1");
        follow("Change the addresses of nodes", """
                stop n1
                sed -i 's/:6101:6102/:6104:6105/' n1/settings
                start n1
                works n1
                """);
        follow("The Raft directory belongs to another member", """
                stop n1
                sed -i 's/n1/renamed/' n1/settings
                fr member recover --force -D node.machine=renamed --peer renamed=127.0.0.1:6104:6105 --dir n1
                start n1
                works n1
                has_members n1 renamed
                """);
        follow("Replace a node that lost its Raft directory", """
                stop n1
                rm -r n1/raft && mkdir n1/raft
                fr member recover --force -D node.machine=renamed --peer renamed=127.0.0.1:6104:6105 --dir n1
                start n1
                works n1
                """);
        follow("Replace a node that lost its Raft directory", """
                stop n1
                mv n1 lost && mkdir n1 && cp -p lost/secret lost/settings n1
                start n1
                fr restore --from backups --dir n1
                works n1
                """);
        follow("Add a node", """
                mkdir n2 && cp -p n1/secret n2
                sed '/^node.peers/s/$/, n2=127.0.0.1:6201:6202/; /^node.machine/s/renamed/n2/' n1/settings > n2/settings
                echo 'node.join = true' >> n2/settings
                start n2
                await has_members n1 'n2 renamed'
                works n1 n2
                """);
        follow("Remove a node permanently", """
                fr member remove renamed --dir n2
                stop n1
                await has_members n2 n2
                stop n2
                sed -i '/^node.peers/s/renamed=[^ ]* //' n2/settings
                start n2
                works n2
                """);

        script.run("bash");
    }

    @Test
    @Tag("long")
    void aRemovedNodeBringsBackAnUnavailableFile() throws Exception {
        startThreeNodes(documentedSecret());
        script.add("the members lose a file that a removed node has", """
                lacks_file() { fr status --dir n1 --json --timeout 60s | grep '"unavailable":1'; }
                works n1 n2 n3
                fr member remove n3 --dir n1
                for n in n3 n1 n2; do stop $n; done
                rm -rf n[12]/files/sales n[12]/files/.filereplication/kept/*
                for n in n1 n2; do start $n; done
                await lacks_file
                """);
        follow("A file is unavailable", """
                echo 'node.join = true' >> n3/settings
                start n3
                await fr catch-up --dir n1
                fr member remove n3 --dir n1
                stop n3
                await has_members n1 'n1 n2'
                works n1 n2
                """);

        script.run("bash");
    }

    /** The manual of earlier releases created the secret without an id. */
    @Test
    @Tag("long")
    void noPutFailsWhileABareSecretIsRotated() throws Exception {
        startThreeNodes("mkdir -p data && (umask 077; head -c 32 /dev/urandom | base64 > data/secret)\n");
        script.add("writers", """
                write() { until [ -e rotated ]; do echo $1 | fr put - during/$1 --dir $1 --copies 3; command sleep 0.2; done; }
                writers=()
                for n in n1 n2 n3; do write $n & writers+=($!); done
                """);
        run(RUNBOOK, ROTATE, """
                works n1 n2 n3
                touch rotated
                for writer in "${writers[@]}"; do wait $writer; done
                if grep 'cannot read the changed secrets' services.log; then exit 1; fi
                fr status --dir n1 --json --timeout 60s
                """);

        assertThat(script.run("bash"))
                .containsPattern("\\[secret 'default', secret 'k\\d+']")
                .containsPattern("\\[secret 'k\\d+', secret 'default']")
                .containsPattern("\\[secret 'k\\d+']")
                .contains("\"auth_failure\":0")
                .doesNotContainPattern("\"auth_failure\":[1-9]");
    }

    /** The nodes share this machine as the page describes. */
    private void startThreeNodes(String createSecret) throws IOException {
        String settings = Documents.blocks(Documents.root().resolve(NODE), "properties")
                .get(0)
                .text()
                .replaceAll("host(\\d)\\.example:6001:6002", "127.0.0.1:6$101:6$102");
        script.add("the secret", createSecret + "mv data n1\n")
                .add("the settings", writeSettings(settings + "node.machine = n1\n"))
                .add("the start", """
                        for n in n2 n3; do
                          mkdir $n && cp -p n1/secret $n
                          sed "/^node.machine/s/n1/$n/" n1/settings > $n/settings
                        done
                        for n in n1 n2 n3; do start $n; done
                        await fr status --dir n1 --check
                        fr put a.csv sales/2026/a.csv --dir n1
                        """);
    }

    private static String documentedSecret() throws IOException {
        return Documents.read(NODE).split("Create a secret there:\n\n", 2)[1].split("\n", 2)[0] + "\n";
    }

    /** The map in the page's first program, as properties. */
    private static String ofFirstNode() throws IOException {
        String program =
                Documents.blocks(Documents.root().resolve(NODE), "java").get(0).text();
        return Pattern.compile("\"(node\\.[a-z.]+)\", \"([^\"]+)\"")
                .matcher(program)
                .results()
                .map(setting -> setting.group(1) + " = " + setting.group(2) + "\n")
                .collect(Collectors.joining());
    }

    private static String writeSettings(String settings) {
        return "cat > n1/" + SETTINGS + " << 'END'\n" + settings + "END\n";
    }

    /** Adds the shell block below {@code heading}, and then the commands that check its result. */
    private void run(String document, String heading, String check) throws IOException {
        script.add(heading, block(document, heading)).add("after " + heading, check + "\n");
    }

    /** Adds {@code commands}, which cause the incident, take the runbook's steps, and check the result. */
    private void follow(String heading, String commands) throws IOException {
        assertThat(Documents.read(RUNBOOK)).contains("### " + heading + "\n");
        script.add(heading, commands);
    }

    private static String block(String document, String heading) throws IOException {
        List<Documents.Block> blocks = Documents.blocks(Documents.root().resolve(document), "sh").stream()
                .filter(block -> block.heading().equals(heading))
                .toList();
        assertThat(blocks).as(heading).hasSize(1);
        return blocks.get(0).text().replace("node.properties", SETTINGS);
    }

    /**
     * The services of all machines, in one process to save processor time. Reads lines such as {@code start n1} and
     * {@code stop n1}, and replies to each when it is done.
     */
    static final class Services {
        public static void main(String[] unused) {
            Map<String, FileReplicationNode> nodes = new HashMap<>();
            try (BufferedReader requests =
                    new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
                for (String request = requests.readLine(); request != null; request = requests.readLine()) {
                    String directory = request.split(" ", 2)[1];
                    if (request.startsWith("start ")) {
                        nodes.put(directory, start(Path.of(directory)));
                    } else {
                        nodes.remove(directory).close();
                    }
                    System.out.println("done");
                }
            } catch (IOException | RuntimeException e) {
                LoggerFactory.getLogger(Services.class).error("A service has failed", e);
            }
            // The other nodes would keep the process alive, and the script waiting.
            System.exit(1);
        }

        private static FileReplicationNode start(Path directory) throws IOException {
            Properties properties = new Properties();
            try (Reader reader = Files.newBufferedReader(directory.resolve(SETTINGS))) {
                properties.load(reader);
            }
            Map<String, String> settings = new HashMap<>();
            properties.stringPropertyNames().forEach(key -> settings.put(key, properties.getProperty(key)));
            FileReplicationNode node = FileReplicationNode.newBuilder()
                    .configure(directory, settings)
                    .build();
            node.start();
            return node;
        }
    }
}
