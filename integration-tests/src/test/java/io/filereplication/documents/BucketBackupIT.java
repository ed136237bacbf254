package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Runs the shell blocks of docs/deploy/backups.md. The bucket is the S3 endpoint of another cluster. */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc and GNU tools")
@Tag("long")
class BucketBackupIT {
    private static final String ENDPOINT = "https://s3.example.com";

    @TempDir
    Path home;

    @Test
    void aRunAfterAKilledOneReadsOnlyNewFilesAndANewClusterGetsTheAttributes() throws Exception {
        assumeTrue(hasRestic(), "restic is not installed, or too old for 'backup --group-by'");
        List<Documents.Block> blocks = Documents.blocks(Documents.root().resolve("docs/deploy/backups.md"), "sh");
        assertThat(blocks).hasSize(3);
        assertThat(blocks.get(0).text()).contains("RESTIC_REPOSITORY=s3:" + ENDPOINT + "/");
        try (ShellScript script = new ShellScript(home, "~/clusters")) {
            String said = script.add("two clusters", """
                            mkdir ~/clusters && cd ~/clusters
                            start() {
                              mkdir -p $1 && fr secret generate $1/secret
                              fr node --dir $1 --id $1 --peer $1=127.0.0.1:$2 --http off "${@:3}" > $1/log 2>&1 &
                              until fr status --dir $1 --check; do sleep 1; done
                            }
                            mkdir bucket && fr secret generate --s3 bucket/s3-keys
                            start bucket 6201:6202 --s3 127.0.0.1:6203
                            start n1 6101:6102
                            export AWS_ACCESS_KEY_ID=$(sed -n 's/^aws_access_key_id *= *//p' bucket/s3-keys)
                            export AWS_SECRET_ACCESS_KEY=$(sed -n 's/^aws_secret_access_key *= *//p' bucket/s3-keys)
                            export AWS_EC2_METADATA_DISABLED=true RESTIC_CACHE_DIR=$PWD/cache
                            for name in kept also-kept replaced; do
                              echo one | fr put - $name --attribute tier=hot --dir n1
                            done
                            """)
                    .add("the repository", blocks.get(0).text().replace(ENDPOINT, "http://127.0.0.1:6203"))
                    .add(blocks.get(1))
                    .add("two changes", """
                            for name in replaced added; do echo two | fr put - $name --dir n1; done
                            export RESTIC_HOST=a-new-container
                            # The clock was ahead during the first run.
                            mv backups/*Z backups/2999-01-01T00-00-00Z
                            """)
                    .add("a run that is killed during its backup", """
                            mkfifo endless && exec 8<> endless
                            killed() {
                              restic "$@" < endless &
                              until [ "$(restic list locks --no-lock --quiet)" ]; do kill -0 $!; sleep 0.1; done
                              kill -9 $! && ! wait $!
                              # A backup is named after its second.
                              while [ -e backups/$(date -u +%Y-%m-%dT%H-%M-%SZ) ]; do sleep 0.1; done
                            }
                            killed backup --stdin
                            """)
                    .add(blocks.get(1))
                    // Like a prune, this command takes the exclusive lock, but it then waits for its input.
                    .add("a run that is killed during its prune", "killed key passwd --new-password-file endless\n")
                    .add(blocks.get(1))
                    .add("the new cluster", "start new 6301:6302\n")
                    .add(
                            "a scheduled run on the empty cluster",
                            "mkdir empty && cd empty\nif "
                                    + blocks.get(1).text().replace("--dir n1", "--dir ../new")
                                    + "then exit 1; fi\ncd ..\n")
                    .add(blocks.get(2))
                    .add("the comparison", """
                            entries() { fr ls --json --dir $1 | sed -E 's/"(origin|version|lsn)":"[^"]*"//g'; }
                            entries n1 > saved
                            entries new > restored
                            """)
                    .run("bash");

            // The list of the backup and its checksum have changed too.
            assertThat(said).containsPattern("Files: +1 new, +3 changed, +2 unmodified");
            assertThat(said).contains("the backup is empty, so it is not sent", "download is intact");
            Path cluster = script.cluster();
            assertThat(cluster.resolve("restored"))
                    .hasSameTextualContentAs(cluster.resolve("saved"))
                    .content()
                    .contains("\"tier\":\"hot\"");
            assertThat(cluster.resolve("new/files/replaced")).hasContent("two");
        }
    }

    private static boolean hasRestic() throws Exception {
        Process probe = new ProcessBuilder("sh", "-c", "restic backup --help 2>&1 | grep -q -e --group-by").start();
        return probe.waitFor(1, TimeUnit.MINUTES) && probe.exitValue() == 0;
    }
}
