package io.filereplication.deploy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.ObjectMapper;

/**
 * Follows docs/deploy/Dockerfile in a root file system of its own, because few build machines have a container engine.
 * Then runs the container of docs/deploy/kubernetes.yaml there: with a read-only root, as a user without a name, and
 * with volumes that belong to root and to the user's group.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs namespaces")
@Tag("root")
class ImageIT {
    private static final Path DOCKERFILE = Path.of("../docs/deploy/Dockerfile");

    /** The base image: this machine's programs and its Java. */
    private static final String BASE = """
            set -euo pipefail
            mkdir root && mount -t tmpfs none root && chmod 755 root
            mkdir -p root/tmp root/opt root/raft root/files root/secret
            for d in /usr /etc /dev /proc "$JAVA_HOME"; do
              mkdir -p "root$d" && mount --rbind "$d" "root$d"
            done
            mount -t tmpfs none root/usr/local && mkdir root/usr/local/bin && chmod 755 root/usr/local
            for d in /bin /sbin /lib /lib64; do
              if [ -L $d ]; then cp -a $d root/; elif [ -d $d ]; then mkdir root$d && mount --bind $d root$d; fi
            done
            image=(JAVA_HOME="$JAVA_HOME" PATH=/usr/local/bin:/usr/bin:/bin)
            """;

    /**
     * What Kubernetes mounts, with the rights that it gives to a group. Docker's {@code --tmpfs} adds {@code noexec}.
     */
    private static final String VOLUMES = """
            for d in raft files secret tmp; do mount -t tmpfs -o noexec none root/$d; done
            chmod 1777 root/tmp
            mkdir -m 700 root/raft/lost+found root/files/lost+found
            chown 0:$user root/raft root/files && chmod 2775 root/raft root/files
            mkdir root/secret/..data && chroot root env "${image[@]}" fr secret generate /secret/..data/secret
            chown 0:$user root/secret/..data/secret && chmod 440 root/secret/..data/secret
            ln -s ..data/secret root/secret/secret
            mount -o remount,ro root
            image+=(FILEREPLICATION_DIR=/raft/node HOME=/)
            container=(chroot --userspec=$user:$user --groups=$user root env -i "${image[@]}" "${entry[@]}")
            """;

    /** A supervisor does not repeat a start that ends with 2. */
    private static final String WRONG_SETTINGS = """
            for files in /raft/lost+found/x /opt/x; do
              status=0
              "${container[@]}" node --id=x --peer=x=127.0.0.1:1:2 --secrets=/secret/secret --files=$files || status=$?
              [ $status = 2 ]
            done
            """;

    private static final String RUN = """
            until "${container[@]}" status --check; do kill -0 $node; sleep 1; done
            echo text | "${container[@]}" put - a/b
            [ "$(cat root/files/node/a/b)" = text ]
            "${container[@]}" put -r /files/node/a c/
            kill $node
            wait $node
            """;

    @TempDir
    Path home;

    @Test
    void runsWithAReadOnlyRootAsAUserWithoutAName() throws Exception {
        assumeTrue(System.getProperty("user.name").equals("root"), "only root can become another user");
        StringBuilder script = new StringBuilder(BASE);
        for (String line : Files.readAllLines(DOCKERFILE)) {
            script.append(command(line)).append('\n');
        }
        script.append(VOLUMES).append(WRONG_SETTINGS);
        script.append("\"${container[@]}\" ")
                .append(arguments())
                .append(" &\nnode=$!\n")
                .append(RUN);
        Path said = home.resolve("said");
        ProcessBuilder builder = new ProcessBuilder(
                        "unshare",
                        "--mount",
                        "--pid",
                        "--fork",
                        "--kill-child",
                        "bash",
                        Files.writeString(home.resolve("script"), script).toString())
                .directory(home.toFile())
                .redirectErrorStream(true)
                .redirectOutput(said.toFile());
        builder.environment()
                .put(
                        "JAVA_HOME",
                        Path.of(System.getProperty("java.home")).toRealPath().toString());

        Process process = builder.start();
        boolean ended = process.waitFor(5, TimeUnit.MINUTES);
        process.destroyForcibly();

        String output = Files.readString(said);
        assertThat(ended).as(output).isTrue();
        assertThat(process.exitValue()).as(output).isZero();
        assertThat(output)
                .contains("files-0 has stopped")
                .containsPattern("Wrote .*\\.aot")
                .doesNotContain("the cache cannot be written", "WARNING: ", "[aot");
    }

    /** The arguments of the container for a group of one node, whose address is not its name. */
    private static String arguments() throws IOException {
        String address = "127.0.0.1:" + FreePorts.next() + ":" + FreePorts.next();
        List<String> arguments = new ArrayList<>(KubernetesManifests.read(KubernetesManifestsTest.FILE)
                .container()
                .getArgs());
        arguments.removeIf(argument -> argument.startsWith("--peer=") && !argument.startsWith("--peer=files-0="));
        arguments.remove("--join");
        arguments.add("--id=files-0");
        return arguments.stream()
                .map(argument -> argument.replace("files-0.files:6001:6002", address)
                        .replace("0.0.0.0:8470", "127.0.0.1:" + FreePorts.next())
                        .replace("0.0.0.0", "127.0.0.1"))
                .collect(Collectors.joining("' '", "'", "'"));
    }

    /** One instruction of the Dockerfile as a shell command. */
    private static String command(String line) throws IOException {
        String[] words = line.split(" ", 2);
        return switch (words[0]) {
            case "ADD" -> {
                String[] names = words[1].split(" ", 2);
                yield "tar -xzf " + Path.of("../ratis-manifest/target").toRealPath() + "/" + names[0] + " -C root"
                        + names[1];
            }
            case "RUN" -> "chroot root env \"${image[@]}\" sh -c '" + words[1] + "'";
            case "ENV" -> "image+=(" + words[1] + ")";
            case "USER" -> "user=" + words[1].split(":", 2)[0];
            case "ENTRYPOINT" -> "entry=(" + String.join(" ", words(words[1])) + ")";
            case "CMD" -> "default=(" + String.join(" ", words(words[1])) + ")";
            case "FROM", "VOLUME", "#", "" -> "";
            default -> throw new IllegalStateException("This test does not know " + line);
        };
    }

    private static List<String> words(String json) throws IOException {
        return List.of(new ObjectMapper().readValue(json, String[].class));
    }
}
