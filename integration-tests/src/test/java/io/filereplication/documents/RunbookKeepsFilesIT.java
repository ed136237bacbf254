package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Jvm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the runbook's shell blocks for the incidents in which a node has the only copy of a file. Programs write before,
 * during and after each incident. In the end, each node must have exactly the acknowledged files.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc and GNU tools")
@Tag("long")
class RunbookKeepsFilesIT {
    private static final String ANOTHER_HISTORY = "The files belong to another history";
    private static final String EMPTY_BOOTSTRAP = "Recover after an empty bootstrap";
    private static final String ROOT_REPLACED = "The storage root was replaced";
    private static final String DIVERGED = "Logs have diverged";
    private static final String NEVER_ADDED = "The settings list nodes that are not members";

    /** The sections whose blocks this test runs. */
    static final Set<String> HEADINGS = Set.of(ANOTHER_HISTORY, EMPTY_BOOTSTRAP, ROOT_REPLACED, DIVERGED, NEVER_ADDED);

    /**
     * {@code put NODE PATH TEXT} and {@code delete NODE PATH} also change the directory {@code expected}, and
     * {@code compare NODE...} compares it with the files of these nodes. {@code put_losing} writes a version that the
     * operator gives up. {@code configure NODE PEER...} writes the settings.
     */
    private static final String FUNCTIONS = """
            set -E; trap 'echo "failed: $BASH_COMMAND"; tail -n 40 services.log' ERR
            tell() { echo "$@" >&"${SERVICES[1]}"; read -r -t 300 -u "${SERVICES[0]}"; }
            start() { tell start $1; }
            stop() { tell stop $1; }
            await() { for _ in $(seq 180); do "$@" > awaited 2>&1 && return; sleep 1; done; cat awaited; false; }
            reports() { fr status --local --dir $1 | grep -F "[$2]"; }
            healthy() { for n; do await fr status --dir $n --check; fr catch-up --dir $n; done; }
            put_losing() { echo "$3" | fr put - $2 --dir $1; }
            put() { put_losing "$@"; mkdir -p expected/$(dirname $2); echo "$3" > expected/$2; }
            delete() { fr rm $2 --dir $1; rm -f expected/$2; }
            compare() {
              put $1 written/last 'after the repair'
              healthy "$@"
              for n; do
                await diff -r -x .filereplication expected $n/files
                fr verify --dir $n | grep -F "$(find expected -type f | wc -l) whole, 0 damaged, 0 missing"
              done
            }
            declare -A address=([n1]=127.0.0.1:6101:6102 [n2]=127.0.0.1:6201:6202 [n3]=127.0.0.1:6301:6302)
            configure() {
              mkdir -p $1 && cp -pf secret $1 && ln -sf node.properties $1/settings
              local peers=() peer
              for peer in "${@:2}"; do peers+=($peer=${address[$peer]}); done
              printf 'node.machine = %s\\nnode.peers = %s\\n' $1 "$(IFS=,; echo "${peers[*]}")" > $1/node.properties
            }
            fr secret generate secret
            """;

    private ShellScript script;

    @BeforeEach
    void startTheProcessOfTheNodes(@TempDir Path home) {
        String java = Jvm.command(NodeRunbookIT.Services.class.getName()).stream()
                .map(word -> "'" + word + "'")
                .collect(Collectors.joining(" "));
        script = new ShellScript(home, "/tmp/operations")
                .add("nodes", """
                        mkdir /tmp/operations && cd /tmp/operations
                        coproc SERVICES { exec %s 2> services.log; }
                        """.formatted(java))
                .add("functions", FUNCTIONS);
    }

    @AfterEach
    void endTheCommands() throws IOException {
        script.close();
    }

    /** Both groups put {@code sales/latest.parquet} first, so its two versions may have the same log position. */
    @Test
    void aNodeWithAGroupOfItsOwnJoinsAndKeepsItsFiles() throws Exception {
        script.add("two groups", """
                for n in n1 n2; do configure $n $n; start $n; done
                put_losing n1 sales/latest.parquet 'first of the group'
                put n2 sales/latest.parquet 'of n2'
                put_losing n2 sales/given-up 'of n2'
                put n1 sales/given-up 'of the group'
                put_losing n2 sales/part-10 'not wanted'
                put n2 sales/part-1 'of n2'
                for n in n1 n2; do stop $n; configure $n n1 n2; done
                start n1
                await reports n1 never_added
                start n2
                await reports n1 split_brain
                put n2 sales/2026-11-22.parquet 'of n2, during the incident'
                put n1 written/during 'of the group'
                """);
        follow(NEVER_ADDED);
        script.add("the group writes a displaced path again", """
                await grep -x 'first of the group' n2/files/sales/latest.parquet
                put_losing n1 sales/latest.parquet 'second of the group'
                put n2 written/joined 'before the acceptance'
                """);
        follow(ANOTHER_HISTORY);
        script.add("the comparison", "compare n1 n2\necho $replaced > replaced\n");

        String said = script.run("bash");

        String time = Files.readString(script.cluster().resolve("replaced")).strip();
        assertThat(said)
                .contains("sales/latest.parquet (at " + time + ")", "fr restore --replace --removed-until TIME PATH")
                .containsPattern("Deletes 2 unregistered or displaced files .*: sales/given-up, sales/part-10\\.");
    }

    @Test
    void theRecoveryAfterAnEmptyBootstrapKeepsTheFilesOfBothHistories() throws Exception {
        startThreeNodes();
        script.add("all logs are lost", """
                put n1 sales/latest.parquet 'the real one'
                put n2 sales/2026-11-22.parquet 'untouched'
                put n3 sales/part-1 'untouched'
                healthy n1 n2 n3
                for n in n1 n2 n3; do stop $n; rm -r $n/raft; done
                for n in n1 n2 n3; do start $n; done
                for n in n1 n2 n3; do await reports $n history_mismatch; done
                put_losing n1 sales/latest.parquet 'of the empty group'
                put n2 written/during 'of the empty group'
                put n3 written/input 'of the empty group'
                for n in n1 n2 n3; do fr catch-up --dir $n; done
                delete n3 written/input
                """);
        follow(EMPTY_BOOTSTRAP);
        script.add("the problems stay, and the deleted file has returned", """
                for n in n1 n2 n3; do await fr catch-up --dir $n; reports $n history_mismatch; reports $n files_displaced; done
                fr stat written/input --dir n1
                delete n1 written/input
                put n3 written/recovered 'before the acceptance'
                """);
        follow(ANOTHER_HISTORY);
        script.add("the comparison", """
                for n in n1 n3; do fr catch-up --dir $n; fr verify --accept --dir $n; done
                compare n1 n2 n3
                """);

        script.run("bash");
    }

    /** The cluster has one node, so the directory below the mount point has the only copy of each new file. */
    @Test
    void putsBelowTheMountPointSurviveTheMount() throws Exception {
        script.add("the volume is not mounted", """
                mount() { rmdir $1 && mv volume $1; }
                configure n1 n1; start n1
                for name in stays replaced deleted; do put n1 written/$name 'on the volume'; done
                # A new node records its storage root only at the first probe after its election.
                await sh -c 'test -s n1/raft/*/root-id'
                stop n1
                mv n1/files volume && mkdir n1/files
                start n1
                await reports n1 root_replaced
                put n1 written/new 'below the mount point'
                put n1 written/replaced 'below the mount point'
                delete n1 written/deleted
                """);
        follow(ROOT_REPLACED);
        script.add("the comparison", "compare n1\n");

        script.run("bash");
    }

    /** The runbook gives these steps in prose. */
    @Test
    void putsWithoutTheVolumeOfTheRaftDirectorySurviveTheMount() throws Exception {
        script.add("the volume is not mounted", """
                configure n1 n1; start n1
                for name in stays replaced; do put n1 written/$name 'in the real log'; done
                stop n1
                mv n1/raft volume && mkdir n1/raft
                start n1
                await reports n1 history_mismatch
                for name in new replaced; do put n1 written/$name 'in the empty log'; done
                """);
        script.add(ROOT_REPLACED, """
                fr backup saved-n1 --local --wait 1s --dir n1
                stop n1
                mv n1/raft n1/raft.aside && mv volume n1/raft
                start n1
                fr restore --from saved-n1 --replace --dry-run --dir n1
                fr restore --from saved-n1 --replace written/new written/replaced --dir n1
                fr verify --accept --dir n1
                """);
        script.add("the comparison", "compare n1\n");

        assertThat(script.run("bash")).contains("written/new would be restored", "written/replaced would be replaced");
    }

    /** n2 returns from an image, and elects a leader with n1, which has missed the writes that only n3 still has. */
    @Test
    void theFilesOfADivergedLogAreRestoredFromItsBackup() throws Exception {
        startThreeNodes();
        script.add("the logs diverge", """
                put n1 sales/latest.parquet 'before the image'
                put n1 written/deleted 'before the image'
                healthy n1 n2 n3
                stop n1; stop n2
                cp -a n2 image
                start n2
                await fr catch-up --dir n3
                put n3 sales/latest.parquet 'only on n3'
                put n3 sales/2026-11-22.parquet 'only on n3'
                stop n2; stop n3
                rm -r n2 && mv image n2
                start n1; start n2
                await fr catch-up --dir n1
                for i in $(seq 10); do put n1 written/$i 'of the chosen side'; done
                delete n2 written/deleted
                echo 'node.join = true' >> n3/node.properties
                start n3
                await reports n3 logs_diverged
                put n2 written/during 'of the chosen side'
                """);
        follow(DIVERGED);
        script.add("the comparison", "compare n1 n2 n3\n");

        assertThat(script.run("bash"))
                .contains("sales/2026-11-22.parquet would be restored", "sales/latest.parquet would be replaced");
    }

    private void startThreeNodes() {
        script.add("the start", "for n in n1 n2 n3; do configure $n n1 n2 n3; start $n; done\nhealthy n1 n2 n3\n");
    }

    private void follow(String heading) throws IOException {
        List<Documents.Block> blocks = Documents.blocks(Documents.root().resolve("docs/runbook.md"), "sh").stream()
                .filter(block -> block.heading().equals(heading))
                .toList();
        assertThat(blocks).as(heading).hasSize(1);
        script.add(blocks.get(0));
    }
}
