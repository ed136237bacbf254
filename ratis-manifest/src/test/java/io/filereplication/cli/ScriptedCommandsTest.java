package io.filereplication.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Uses the commands as scripts do, which trust the exit code. The cluster has one member. */
@Tag("slow")
@Timeout(180)
class ScriptedCommandsTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    static Path home;

    @TempDir
    Path work;

    @AutoClose
    private static final LocalCluster cluster = new LocalCluster(TIMEOUT);

    @BeforeAll
    static void startNode() throws Exception {
        cluster.startFrNode(home, Map.of());
    }

    private static List<String> words(Object... arguments) {
        List<String> all =
                new ArrayList<>(Stream.of(arguments).map(Object::toString).toList());
        all.add(1, "--dir=" + home);
        return all;
    }

    private static Said fr(Object... arguments) {
        return Said.run("", words(arguments));
    }

    private static void put(String path, String content) {
        Said.run(content, words("put", "-", path)).succeeds();
    }

    private static List<String> listed(Said ls) {
        return ls.succeeds()
                .out()
                .lines()
                .map(line -> line.substring(line.indexOf("Z  ") + 3))
                .toList();
    }

    private static void assertFails(Said said, ExitCode code, String words) {
        assertThat(said.code()).as("%s", said).isEqualTo(code.number());
        assertThat(said.err()).contains(words);
    }

    private static void place(String... paths) throws IOException {
        for (String path : paths) {
            Path file = home.resolve("files").resolve(path);
            Files.createDirectories(file.getParent());
            Files.writeString(file, path);
        }
    }

    private Path pipe(String name) throws Exception {
        Path pipe = work.resolve(name);
        assertThat(new ProcessBuilder("mkfifo", pipe.toString()).start().waitFor())
                .isZero();
        return pipe;
    }

    private static boolean isPipe(Path path) throws IOException {
        return Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
                .isOther();
    }

    private static <T> FutureTask<T> inBackground(Callable<T> task) {
        FutureTask<T> result = new FutureTask<>(task);
        Thread thread = new Thread(result);
        thread.setDaemon(true);
        thread.start();
        return result;
    }

    private static ProcessBuilder process(Object... arguments) {
        List<String> command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                Main.class.getName()));
        command.addAll(words(arguments));
        return new ProcessBuilder(command);
    }

    private static String mode(Path file) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(file));
    }

    @Test
    void registerTakesAFileOrADirectoryAndNoNeighbour() throws IOException {
        place("sales/part-1", "sales/part-10", "sales/part-1\\x", "sales-drafts/a", "sales-drafts-2/a");

        fr("register", "sales/part-1").succeeds();
        fr("register", "sales-drafts").succeeds();

        assertThat(listed(fr("ls", "sales"))).containsExactly("sales-drafts/a", "sales/part-1");
        fr("register", "sales/part-1").succeeds();
        fr("register", "sales-drafts").succeeds();
        assertFails(fr("register", "sales/part"), ExitCode.NOT_FOUND, "no file or directory sales/part ");
        Files.delete(home.resolve("files/sales/part-1\\x"));
        fr("register", "").succeeds();
        assertThat(listed(fr("ls", "sales"))).hasSize(4);
    }

    @Test
    void registerFailsForADirectoryThatDoesNotExist() throws IOException {
        place("typos/a");
        Files.createDirectories(home.resolve("files/vacant/below"));

        assertFails(fr("register", "typo/"), ExitCode.NOT_FOUND, "no directory typo/ ");
        assertFails(fr("register", "vacant/typo/"), ExitCode.NOT_FOUND, "no directory vacant/typo/ ");
        assertFails(fr("register", "typos/a/"), ExitCode.NOT_FOUND, "no directory typos/a/ ");
        fr("register", "vacant/").succeeds();
        fr("register", "vacant/below/").succeeds();
        fr("register", "typos/").succeeds();
        fr("register", "typos/").succeeds();
    }

    @Test
    void verifyListsTheFilesOfOtherProgramsThatLostTheirPathsUntilTheyAreDeleted() throws IOException {
        place("occupied/a");
        put("occupied/a", "registered");
        fr("catch-up").succeeds();

        Said verified = fr("verify").succeeds();

        assertThat(verified.out()).contains("; 1 foreign with 10 B");
        List<String> findings = verified.out()
                .lines()
                .filter(line -> line.endsWith(": foreign"))
                .toList();
        assertThat(findings).singleElement().asString().startsWith(".filereplication/kept/foreign-");
        assertThat(fr("verify", "--json").succeeds().out()).contains("\"foreign\":1", "\"foreign_bytes\":10");
        assertFails(fr("verify", "mistyped/"), ExitCode.NOT_FOUND, "no file whose path begins");
        Path file = home.resolve("files").resolve(findings.getFirst().replace(": foreign", ""));
        assertThat(file).hasContent("occupied/a");

        Files.delete(file);

        assertThat(fr("verify").succeeds().out()).doesNotContain("foreign");
    }

    @Test
    void anEmptyPipeReplacesNoFileThatHasBytes() throws Exception {
        put("dump", "rows");
        Path pipe = pipe("pipe");

        assertFails(fr("put", "-", "dump"), ExitCode.REFUSED, "put /dev/null");
        assertFails(fr("change", "--put", "-=dump"), ExitCode.REFUSED, "put /dev/null");
        var _ = inBackground(() -> Files.writeString(pipe, ""));
        assertFails(fr("put", pipe, "dump"), ExitCode.REFUSED, "put /dev/null");

        assertThat(fr("get", "dump", "-").out()).isEqualTo("rows");
        fr("put", "/dev/null", "dump").succeeds();
        assertThat(fr("get", "dump", "-").succeeds().out()).isEmpty();
        fr("put", "-", "dump").succeeds();
        fr("put", "-", "new-dump").succeeds();
    }

    @Test
    void aSingleGetWritesIntoAPipe() throws Exception {
        put("piped", "bytes");
        Path pipe = pipe("pipe");
        Path link = Files.createSymbolicLink(work.resolve("link"), pipe);

        for (String arguments : List.of("--force " + pipe, "--force " + link, "-q " + pipe)) {
            FutureTask<String> read = inBackground(() -> Files.readString(pipe));
            String[] words = arguments.split(" ", 2);
            fr("get", "piped", words[0], words[1]).succeeds();

            assertThat(isPipe(pipe)).isTrue();
            assertThat(link).isSymbolicLink();
            assertThat(read).succeedsWithin(TIMEOUT).isEqualTo("bytes");
        }
    }

    /** The links are like {@code /dev/stdout} and {@code /dev/stderr}. */
    @Test
    @EnabledOnOs(OS.LINUX)
    void aLinkToARedirectedDescriptorStays() throws Exception {
        put("redirected", "bytes");
        for (String descriptor : List.of("1", "2")) {
            Path link =
                    Files.createSymbolicLink(work.resolve("link" + descriptor), Path.of("/proc/self/fd", descriptor));

            Process get = process("get", "--force", "redirected", link)
                    .redirectOutput(work.resolve("1").toFile())
                    .redirectError(work.resolve("2").toFile())
                    .start();
            try {
                assertThat(get.waitFor(60, TimeUnit.SECONDS)).isTrue();
            } finally {
                get.destroyForcibly();
            }

            assertThat(link).isSymbolicLink();
            boolean isStandardOutput = descriptor.equals("1");
            assertThat(get.exitValue()).isEqualTo((isStandardOutput ? ExitCode.OK : ExitCode.USAGE).number());
            assertThat(work.resolve("1")).hasContent(isStandardOutput ? "bytes" : "");
        }
    }

    @Test
    void aRecursiveGetRefusesAPipe() throws Exception {
        put("refused/pipe", "bytes");
        Path pipe = pipe("pipe");

        assertFails(fr("get", "-r", "--force", "refused/", work), ExitCode.FAILED, "is a device or a pipe");

        assertThat(isPipe(pipe)).isTrue();
    }

    @Test
    void aReplacedFileKeepsItsModeAndANewOneIsWritable() throws IOException {
        put("modes/private", "new");
        put("modes/script", "new");
        put("modes/new", "new");
        Files.setPosixFilePermissions(home.resolve("files/modes/new"), PosixFilePermissions.fromString("r--r--r--"));
        Map<String, String> modes = Map.of("single", "rw-------", "private", "rw-------", "script", "rwxrwxr-x");
        for (var each : modes.entrySet()) {
            Files.setPosixFilePermissions(
                    Files.writeString(work.resolve(each.getKey()), "old"),
                    PosixFilePermissions.fromString(each.getValue()));
        }

        fr("get", "--force", "modes/private", work.resolve("single")).succeeds();
        fr("get", "modes/new", work.resolve("new-single")).succeeds();
        fr("get", "-r", "modes/", work).succeeds();

        for (var each : modes.entrySet()) {
            assertThat(work.resolve(each.getKey())).hasContent("new");
            assertThat(mode(work.resolve(each.getKey()))).isEqualTo(each.getValue());
        }
        assertThat(List.of(mode(work.resolve("new")), mode(work.resolve("new-single"))))
                .allMatch(mode -> mode.startsWith("rw"));
    }

    @Test
    void anInterruptedGetDeletesItsPartialFile() throws Exception {
        Process get = process("get", "never", work, "--wait", "10m").start();
        try {
            await().atMost(TIMEOUT).untilAsserted(() -> assertThat(work).isNotEmptyDirectory());
            get.toHandle().destroy();
            assertThat(get.waitFor(60, TimeUnit.SECONDS)).isTrue();
        } finally {
            get.destroyForcibly();
        }

        assertThat(work).isEmptyDirectory();
    }

    @Test
    void aListedPathWorksInTheNextCommand() {
        List<String> paths = List.of(
                "listed/" + "long/".repeat(50) + "1",
                "listed/\u0646\u0627\u0645\u0647\u200c\u0647\u0627",
                "listed/\u202eright-to-left/1");
        paths.forEach(path -> put(path, "x"));

        List<String> shown = listed(fr("ls", "listed/"));

        assertThat(shown).containsExactly(paths.get(0), paths.get(1), "listed/\\u202eright-to-left/1");
        assertThat(fr("du", "listed/").out()).contains("listed/\\u202eright-to-left/");
        for (int i = 0; i < shown.size(); i++) {
            String path = shown.get(i);
            assertThat(listed(fr("ls", "listed/", "--after", path))).isEqualTo(shown.subList(i + 1, shown.size()));
            assertThat(fr("stat", path).succeeds().out()).contains(path);
            assertThat(Said.run(path, words("change", "--rm-from", "-"))
                            .succeeds()
                            .out())
                    .contains(path);
            await().atMost(TIMEOUT)
                    .untilAsserted(() ->
                            assertThat(fr("restore", "--list", "listed/").out()).contains(path));
            fr("restore", path).succeeds();
        }
        assertThat(listed(fr("ls", "listed/"))).isEqualTo(shown);
    }

    @Test
    void anAttributeIsStoredAsItWasTyped() {
        Said put = fr("put", "-", "attributed", "-a", "json=\\u202e", "--json").succeeds();

        assertThat(put.json().get(0).getAsJsonObject("attributes").get("json").getAsString())
                .isEqualTo("\\u202e");
    }

    @Test
    void verifyFailsIfItsPrefixMatchesNoFile() throws IOException {
        put("verified/a", "x");
        place("only-placed/a");

        assertFails(fr("verify", "./verified/"), ExitCode.NOT_FOUND, "'./verified/'");
        assertFails(fr("verify", "files/verified/", "--accept"), ExitCode.NOT_FOUND, "'files/verified/'");

        assertThat(fr("verify", "verified/").succeeds().out()).contains("1 whole");
        assertThat(fr("verify", "only-placed/").succeeds().out()).containsOnlyOnce("only-placed/a: unregistered");
    }

    @Test
    void aQuietBackupPrintsNothing() {
        put("saved", "x");

        for (int i = 0; i < 2; i++) {
            assertThat(fr("backup", "-q", work, "--prefix", "saved", "--keep", "1"))
                    .isEqualTo(new Said(0, "", ""));
        }

        assertThat(fr("backup", "-q", work, "--prefix", "saved", "--json").json())
                .hasSize(1);
        assertThat(fr("backup", "-q", work, "--prune", "--keep", "1", "--dry-run")
                        .out())
                .contains("would be pruned")
                .hasLineCount(1);
    }

    @Test
    void optionsAndTheirEndMayStandBetweenSourceAndTarget() throws IOException {
        Path source = Files.writeString(work.resolve("source"), "x");

        fr("put", source, "--", "-dash").succeeds();
        fr("put", source, "-q", "--", "-quiet").succeeds();
        fr("cp", "--", "-dash", "dash").succeeds();
        fr("mv", "dash", "--", "-moved").succeeds();

        assertThat(listed(fr("ls", "--", "-"))).containsExactly("-dash", "-moved", "-quiet");
        assertFails(fr("put", source), ExitCode.USAGE, "PATH");
        assertFails(fr("mv", "dash"), ExitCode.USAGE, "TARGET");
    }
}
