package io.filereplication.cli.read;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Sha256;
import io.filereplication.cli.Said;
import io.filereplication.cli.cache.Caches;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.LocalCluster;
import io.filereplication.testing.Modes;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * {@code mv}, {@code cp}, {@code rm -r}, {@code get -r} and {@code du} on a cluster of one member. Each file contains
 * its first path.
 */
@Tag("slow")
class DirectoryCommandsTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    static Path home;

    @TempDir
    Path work;

    @AutoClose
    private static final LocalCluster cluster = new LocalCluster(TIMEOUT);

    @BeforeAll
    static void startNode() throws Exception {
        cluster.startFrNode(home, Map.of(FileReplicationConfigKeys.Trash.SIZE_KEY, "1MB"));
    }

    private static Said ask(String... arguments) {
        return askWith("", arguments);
    }

    private static Said askWith(String input, String... arguments) {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("--dir", home.toString()));
        return Said.run(input, all);
    }

    private static void put(String... paths) {
        for (String path : paths) {
            askWith(path, "put", "-", path, "-a", "tier=hot").succeeds();
        }
    }

    private static List<String> fields(String prefix, String field) {
        return ask("ls", prefix, "--json").succeeds().json().stream()
                .map(entry -> entry.get(field).toString().replace("\"", ""))
                .toList();
    }

    private static List<String> paths(String prefix) {
        return fields(prefix, "path");
    }

    private static String content(String path) {
        return ask("get", path, "-", "--wait", "60s").succeeds().out();
    }

    private static void assertFails(Said said, ExitCode code, String words) {
        assertThat(said.err()).contains(words);
        assertThat(said.code()).isEqualTo(code.number());
    }

    private List<String> localFiles() throws IOException {
        try (Stream<Path> all = Files.walk(work)) {
            return all.filter(Files::isRegularFile)
                    .map(file -> work.relativize(file).toString())
                    .sorted()
                    .toList();
        }
    }

    private static Said onTerminal(String reply, String... arguments) {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("--dir", home.toString()));
        return Said.run(reply, all, true);
    }

    @Test
    void aCommandThatCannotBeUndoneSaysSoAndAsksOnATerminal() throws IOException {
        String half = "x".repeat(512 << 10);
        Path source = Files.createDirectory(work.resolve("source"));
        Files.writeString(source.resolve("1"), half);
        Files.writeString(source.resolve("2"), half);
        Files.writeString(source.resolve("3"), "one more block");
        Path other = Files.createDirectory(work.resolve("other"));
        Files.writeString(other.resolve("3"), "other");
        for (String directory : List.of("loss/a/", "loss/b/", "loss/c/", "loss/d/")) {
            ask("put", "-r", source.toString(), directory, "--cache=off").succeeds();
        }
        List<String> before = fields("loss/", "lsn");

        for (String command : List.of(
                "rm -r loss/a",
                "rm loss/a/1 loss/a/2 loss/a/3",
                "change --rm loss/a/1 --rm loss/a/2 --put " + other.resolve("3") + "=loss/a/3",
                "sync --delete --cache=off " + other + " loss/a/",
                "mv -r --force loss/b/ loss/a/")) {
            assertFails(onTerminal("\n", command.split(" ", -1)), ExitCode.REFUSED, "cannot be undone completely");
        }
        assertFails(onTerminal("no\n", "trash", "empty"), ExitCode.REFUSED, "for good? [y/N]");
        Said dryRun = onTerminal(
                        "", "sync", "--delete", "--cache=off", "--dry-run", "--json", other.toString(), "loss/a/")
                .succeeds();
        assertThat(dryRun.err()).contains("cannot be undone completely").doesNotContain("[y/N]");
        assertThat(dryRun.out()).endsWith(",\"undoable\":false}\n");
        assertThat(fields("loss/", "lsn")).isEqualTo(before);

        for (String command : List.of(
                "mv -r loss/b/ loss/moved/",
                "sync --cache=off -a tier=cold " + source + " loss/moved/",
                "rm loss/moved/1 loss/moved/2")) {
            Said undoable = onTerminal("", (command + " --json").split(" ", -1)).succeeds();
            assertThat(undoable.err() + undoable.out()).doesNotContain("undo");
        }
        onTerminal("y\n", "rm", "-r", "loss/a").succeeds();
        assertThat(onTerminal("", "rm", "-r", "loss/c", "--yes", "--json")
                        .succeeds()
                        .out()
                        .lines())
                .hasSize(3)
                .allMatch(line -> line.endsWith(",\"undoable\":false}"));
        Said script = ask("sync", "--delete", "--cache=off", other.toString(), "loss/d/", "--json")
                .succeeds();
        assertThat(script.err()).contains("deletes or replaces 3 files").doesNotContain("[y/N]");
        assertThat(script.out()).endsWith(",\"undoable\":false}\n");
        assertThat(paths("loss/")).containsExactly("loss/d/3", "loss/moved/3");
        ask("trash", "empty", "loss").succeeds();
    }

    @Test
    void aRepeatedMoveSaysThatItHasDoneNothingIfASourceIsGone() {
        put("repeated/c/first", "repeated/b/second");

        Said said = ask("mv", "-r", "repeated/a", "repeated/b", "repeated/c/");

        assertFails(said, ExitCode.NOT_FOUND, "Nothing was done");
        assertThat(paths("repeated/")).containsExactly("repeated/b/second", "repeated/c/first");
        ask("mv", "-r", "repeated/a/", "repeated/b/", "repeated/c/").succeeds();
        assertThat(paths("repeated/")).containsExactly("repeated/c/first", "repeated/c/second");
    }

    @Test
    void aRenamedFileAndTheMarkersOfS3AreNoLoss() throws IOException {
        String tooLarge = "x".repeat((1 << 20) + 1);
        Path source = Files.createDirectory(work.resolve("source"));
        Path file = Files.writeString(source.resolve("old"), tooLarge);
        ask("put", file.toString(), ".s3-markers/large/_").succeeds();
        ask("sync", "--cache=off", source.toString(), "renamed/").succeeds();
        Files.move(file, source.resolve("new"));

        onTerminal("", "sync", "--delete", "--cache=off", source.toString(), "renamed/")
                .succeeds();
        onTerminal("", "rm", ".s3-markers/large/_").succeeds();
        assertFails(onTerminal("", "rm", "renamed/new"), ExitCode.REFUSED, "cannot be undone completely");
        ask("rm", "renamed/new").succeeds();
    }

    @Test
    void theTrashIsEmptiedAtAPathOrCompletely() {
        put("trash/shop/a", "trash/shop-archive/a", "trash/file");
        ask("rm", "-r", "trash").succeeds();
        for (String top : List.of("", "/", ".")) {
            assertFails(ask("trash", "empty", top), ExitCode.USAGE, "perhaps because a variable is empty");
        }

        Said text = ask("trash", "empty", "trash/shop").succeeds();

        assertThat(text.out()).isEqualTo("n1: deleted 1 file, 12 B\n");
        assertThat(text.err()).contains("Views and backups");
        assertThat(ask("trash", "empty", "trash/file/", "--json").succeeds().out())
                .isEqualTo("{\"member\":\"n1\",\"outcome\":\"emptied\",\"files\":0,\"size_bytes\":0,"
                        + "\"remaining_files\":0,\"reason\":null}\n");
        assertThat(ask("restore", "--list", "trash/").out()).hasLineCount(2);
        Said du = ask("du", "--depth=0").succeeds();
        assertThat(du.out()).hasLineCount(1).endsWith("  .\n");
        assertThat(du.err()).startsWith("The trash has another ");
        assertThat(ask("status").out()).containsPattern("TRASH\nn1 .* \\d.*B \\(.*s\\)\n");
        JsonObject trash = ask("du", "--depth=0", "--json").json().get(0).getAsJsonObject("trash");
        assertThat(trash.get("size_bytes").getAsLong()).isGreaterThanOrEqualTo(30);
        assertThat(trash.get("oldest_age_ms").getAsLong()).isPositive();

        ask("trash", "empty").succeeds();
        assertThat(ask("restore", "--list").out()).isEmpty();
        assertThat(ask("du").err()).isEmpty();
        assertThat(ask("status", "--json").out())
                .contains("\"trash\":{\"files\":0,\"size_bytes\":0,\"oldest_age_ms\":0,");
    }

    @Test
    void aDirectoryIsMovedInOneChangeWithItsTimesAndAttributes() {
        put("mv/a/1", "mv/a/sub/2", "mv/a2");
        List<String> times = fields("mv/a/", "created_at");

        Said moved = ask("mv", "-r", "mv/a", "mv/b", "--json").succeeds();

        assertThat(paths("mv/")).containsExactly("mv/a2", "mv/b/1", "mv/b/sub/2");
        assertThat(content("mv/b/sub/2")).isEqualTo("mv/a/sub/2");
        assertThat(fields("mv/b/", "created_at")).isEqualTo(times);
        assertThat(fields("mv/b/", "attributes")).containsOnly("{tier:hot}");
        assertThat(moved.json().stream()
                        .map(entry -> entry.get("lsn").getAsString().replaceFirst("\\..*", ""))
                        .distinct())
                .hasSize(1);
    }

    /**
     * Long paths and attributes fill a change with few files. A directory in the way of the last file interrupts the
     * move.
     */
    @Test
    void neitherDirectoryOfAHalfDoneMoveHasItsMarker() throws IOException {
        Path deep = Files.createDirectories(work.resolve(("d".repeat(249) + "/").repeat(12)));
        for (int i = 0; i < 300; i++) {
            Files.writeString(deep.resolve("f" + i), "");
        }
        List<String> put = new ArrayList<>(List.of("put", "-rq", work.toString(), "half/a/", "--cache=off"));
        for (int i = 0; i < 8; i++) {
            put.add("--attribute=" + i + "=" + "x".repeat(250));
        }
        ask(put.toArray(String[]::new)).succeeds();
        put("half/a/_SUCCESS", "half/a/z", "half/b/z/obstacle");

        assertFails(ask("mv", "-rq", "half/a", "half/b"), ExitCode.FAILED, "again");
        assertThat(paths("half/b/d")).isNotEmpty();
        assertThat(paths("half/")).contains("half/a/z").doesNotContain("half/a/_SUCCESS", "half/b/_SUCCESS");

        ask("rm", "half/b/z/obstacle").succeeds();
        ask("mv", "-rq", "half/a", "half/b").succeeds();
        assertThat(paths("half/")).hasSize(302).allMatch(path -> path.startsWith("half/b/"));
        assertThat(content("half/b/_SUCCESS")).isEqualTo("half/a/_SUCCESS");
    }

    @Test
    void filesAreRenamedOrGoIntoADirectory() {
        put("into/a", "into/b", "into/dir/x");

        ask("cp", "into/a", "into/dir").succeeds();
        ask("mv", "into/a", "into/c").succeeds();
        ask("mv", "into/b", "into/c", "into/new").succeeds();
        ask("cp", "into/new/b", "into/other/").succeeds();

        assertThat(paths("into/"))
                .containsExactly("into/dir/a", "into/dir/x", "into/new/b", "into/new/c", "into/other/b");
        assertThat(fields("into/", "attributes")).containsOnly("{tier:hot}");
    }

    @Test
    void anotherFileIsReplacedOnlyWithForceAndAnEqualOneIsNoObstacle() {
        put("onto/a/1", "onto/a/2", "onto/b/2");

        assertFails(ask("mv", "-r", "onto/a", "onto/b"), ExitCode.REFUSED, "--force");
        assertFails(ask("mv", "onto/a/1", "onto/b/2"), ExitCode.REFUSED, "--force");
        assertFails(ask("mv", "-rf", "onto/a", "onto/b/2"), ExitCode.REFUSED, "is a file");
        assertThat(paths("onto/")).containsExactly("onto/a/1", "onto/a/2", "onto/b/2");

        ask("cp", "-rf", "onto/a", "onto/b").succeeds();
        List<String> positions = fields("onto/b/", "lsn");
        List<String> versions = fields("onto/b/", "version");
        ask("cp", "-r", "onto/a", "onto/b").succeeds();
        assertThat(fields("onto/b/", "lsn")).as("a copy renews").doesNotContainAnyElementsOf(positions);
        assertThat(fields("onto/b/", "version")).isEqualTo(versions);
        ask("mv", "-r", "onto/a", "onto/b").succeeds();
        assertThat(paths("onto/")).containsExactly("onto/b/1", "onto/b/2");
        assertThat(content("onto/b/2")).isEqualTo("onto/a/2");
    }

    @Test
    void noMoveOverwritesItsOwnFiles() {
        put("self/a/x", "self/a/a/x", "self/b/x");

        assertFails(ask("mv", "-rf", "self/a", "self/a/a"), ExitCode.USAGE, "itself");
        assertFails(ask("mv", "-rf", "self/a", "self"), ExitCode.USAGE, "itself");
        assertFails(ask("mv", "-rf", "self/a", "self/b", "self/c"), ExitCode.USAGE, "would both become self/c/x");
        assertFails(ask("mv", "-r", "self/a", "self/a/x", "self/c"), ExitCode.USAGE, "is a part of");
        assertFails(ask("mv", "-r", "self/b", "self/none", "self/c"), ExitCode.NOT_FOUND, "self/none");
        assertFails(ask("mv", "self/b/x", "/"), ExitCode.USAGE, "variable");
        ask("mv", "-r", "self/a", "self/a/").succeeds();

        assertThat(paths("self/")).containsExactly("self/a/a/x", "self/a/x", "self/b/x");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "rm plain",
                "rm -f plain",
                "rm -f plain/",
                "mv plain x",
                "cp plain/ x",
                "get plain -",
                "get plain/",
                "change --rm plain"
            })
    void aDirectoryWithoutRecursionFailsAndNamesTheOption(String line) {
        put("plain/file");

        Said said = ask(line.split(" ", -1));

        assertThat(said.code()).isNotZero();
        assertThat(said.err()).contains(" -r'");
        assertThat(paths("plain")).containsExactly("plain/file");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "/", ".", "//", "guard//"})
    void anEmptyVariableRemovesNothing(String path) {
        put("guard/file");

        assertThat(ask("rm", "-rf", "guard/file", path).code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(ask("rm", "-rf").code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(ask("rm", "-rf", "--all", path).code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(paths("guard/")).containsExactly("guard/file");
    }

    @Test
    void directoriesAndListsAreRemoved() {
        put("rm/a/1", "rm/a/b/2", "rm/a2", "rm/c d", "rm/e/f", "rm/g");

        assertThat(ask("rm", "-r", "rm/a", "rm/a/b/", "--json").succeeds().json())
                .hasSize(2);
        askWith("rm/c d\0rm/e\0", "rm", "-r", "--files-from", "-").succeeds();
        assertFails(askWith("rm/none\nrm/g\n", "rm", "--files-from", "-"), ExitCode.NOT_FOUND, "rm/none");
        assertFails(ask("rm", "-r", "rm/none"), ExitCode.NOT_FOUND, "rm/none");
        assertThat(paths("rm/")).containsExactly("rm/a2");

        ask("rm", "-r", "--all").succeeds();
        assertThat(paths("")).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "rm --files-from -",
                "rm -r none/",
                "rm -rf none",
                "mv -r none/ x",
                "cp -r none/ x",
                "du none/",
                "get -r none/ TARGET"
            })
    void nothingToDoIsASuccess(String line) {
        ask(line.replace("TARGET", work.toString()).split(" ", -1)).succeeds();
    }

    @Test
    void sizesAreSummedUpByDirectory() {
        put("du/a.b", "du/a/1", "du/a/b/2", "du/a0", "du/c/3", "du2");

        assertThat(ask("du", "du", "--json").succeeds().out().lines())
                .containsExactly(
                        "{\"path\":\"du/a/\",\"files\":2,\"size_bytes\":14}",
                        "{\"path\":\"du/c/\",\"files\":1,\"size_bytes\":6}",
                        "{\"path\":\"du/\",\"files\":5,\"size_bytes\":31}");
        assertThat(ask("du", "du/", "--depth", "0").succeeds().out()).isEqualToIgnoringWhitespace("31 B 5 files du/");
        assertThat(ask("du", "du", "--depth", "2").out().lines()).hasSize(4);
    }

    @Test
    void onlyFilesThatDifferAreCopiedAgain() throws Exception {
        put("get/same", "get/sub/edited", "get2");
        askWith("", "put", "-", "get/empty").succeeds();
        ask("get", "-r", "get", work.toString()).succeeds();
        assertThat(localFiles()).containsExactly("empty", "same", "sub/edited");
        Files.writeString(work.resolve("sub/edited"), "GET/SUB/EDITED");
        Files.writeString(work.resolve("mine"), "x");
        Files.writeString(work.resolve(".fr-999999999-" + UUID.randomUUID() + ".partial"), "x");

        JsonObject again = ask("get", "-r", "get/", work.toString(), "--json")
                .succeeds()
                .json()
                .get(0);

        assertThat(Stream.of("copied", "unchanged", "other_files")
                        .map(key -> again.get(key).getAsInt()))
                .containsExactly(1, 2, 1);
        assertThat(work.resolve("sub/edited")).hasContent("get/sub/edited");
        assertThat(localFiles()).containsExactly("empty", "mine", "same", "sub/edited");
    }

    @Test
    void theThirdDownloadReadsNoFileAndStillNoticesAWrite(@TempDir Path caches) throws Exception {
        put("known/d/a");
        Path file = work.resolve("d/a");
        String[] get = {"get", "-r", "known/", work.toString(), "--cache", caches.toString()};
        ask(get).succeeds();
        Caches.awaitSettled(file);
        assertThat(ask(get).succeeds().out()).contains("1 unchanged");
        Sha256 registered = Caches.find(caches, work, "known/", "d/a");
        assertThat(registered).isNotNull();

        FileTime time = Files.getLastModifiedTime(file);
        Files.setLastModifiedTime(Files.writeString(file, "KNOWN/D/A"), time);
        assertThat(ask(get).succeeds().out()).contains("1 copied");

        Files.writeString(file, "KNOWN/D/A");
        Caches.pretend(caches, work, "known/", "d/a", registered);
        assertThat(ask(get).succeeds().out()).as("the file is not read").contains("1 unchanged");
        ask("get", "-r", "known/", work.toString(), "--cache=off").succeeds();
        assertThat(file).hasContent("known/d/a");
        assertFails(ask("get", "known/d/a", "-", "--cache=off"), ExitCode.USAGE, "add -r");
    }

    @Test
    void aDownloadOfSeveralPagesGetsTheMissingFilesOfEach() throws Exception {
        for (int i = 100; i < 400; i++) {
            Files.writeString(work.resolve("f" + i), "file " + i);
        }
        ask("put", "-r", work.toString(), "pages/").succeeds();
        List<String> missing = List.of("f100", "f349", "f350", "f399");
        for (String name : missing) {
            Files.delete(work.resolve(name));
        }

        assertThat(ask("get", "-r", "pages/", work.toString()).succeeds().out()).contains("4 copied", "296 unchanged");
        assertThat(missing).allSatisfy(name -> assertThat(work.resolve(name)).hasContent("file " + name.substring(1)));
    }

    @Test
    void nothingIsWrittenThroughALinkOrAmongTheFilesOfANode() throws Exception {
        put("links/directory/file", "links/file", "links/good");
        Path outside =
                Files.writeString(Files.createDirectory(work.resolve("outside")).resolve("file"), "mine");
        Path target = Files.createDirectory(work.resolve("target"));
        Files.createSymbolicLink(target.resolve("directory"), outside.getParent());
        Files.createSymbolicLink(target.resolve("file"), outside);

        assertFails(ask("get", "-r", "links", target.toString()), ExitCode.FAILED, "links/file is not copied");
        assertFails(ask("get", "-rf", "links", target.toString()), ExitCode.FAILED, "directory is a link");
        assertFails(ask("get", "-r", "links", home.resolve("files/x").toString()), ExitCode.USAGE, "a node's files");

        assertThat(outside).hasContent("mine");
        assertThat(target.resolve("file")).hasContent("links/file");
        assertThat(localFiles()).containsExactly("outside/file", "target/file", "target/good");
    }

    @Test
    void aDirectoryThatBecomesANodesWhileAFileArrivesDoesNotGetTheFile() throws CommandFailure, IOException {
        put("late/d/a");
        Path directory = work.resolve("d");
        Progress startsNode = (task, done, total, bytes) -> {
            if (Files.exists(directory)) {
                var _ = directory.resolve(".filereplication/lock").toFile().mkdirs();
            }
        };

        assertThat(download("late/", startsNode)).isEqualTo(ExitCode.FAILED.number());
        assertThat(localFiles()).isEmpty();
    }

    private int download(String prefix, Progress progress) throws CommandFailure, IOException {
        PrintStream none = new PrintStream(OutputStream.nullOutputStream());
        GetCommand command = new GetCommand(new Streams(InputStream.nullInputStream(), none, none, false));
        try (ControlClient client = ControlClient.connect(home.resolve("control.socket"))) {
            return new TreeDownload(command, client, progress, prefix, work, null, false).run(TIMEOUT);
        }
    }

    @Test
    void aDamagedFileIsNamedAndAbsent() throws Exception {
        put("rot/bad", "rot/good");
        content("rot/bad");
        Path bad = home.resolve("files/rot/bad");
        await().atMost(TIMEOUT).until(() -> Files.exists(bad));
        FileTime time = Files.getLastModifiedTime(bad);
        Files.setLastModifiedTime(Files.writeString(Modes.writable(bad), "ROT/BAD"), time);

        Said said = ask("get", "-r", "rot", work.toString());

        ask("rm", "rot/bad").succeeds();
        assertFails(said, ExitCode.FAILED, "rot/bad is not copied");
        assertThat(localFiles()).containsExactly("good");
    }

    @Test
    void aDownloadShowsOneMomentAlthoughItsFilesAreReplacedAndDeleted() throws CommandFailure, IOException {
        put("moment/a", "moment/b", "moment/c");
        // The comparison of this file reports progress before the node has opened any file.
        Files.writeString(work.resolve("a"), "moment/a");
        AtomicBoolean isChanged = new AtomicBoolean();
        Progress writer = (task, done, total, bytes) -> {
            if (bytes && !isChanged.getAndSet(true)) {
                askWith("newer", "change", "--put", "-=moment/b", "--rm", "moment/c")
                        .succeeds();
                await().atMost(TIMEOUT).until(() -> !Files.exists(home.resolve("files/moment/c")));
            }
        };

        assertThat(download("moment/", writer)).isZero();
        assertThat(isChanged).isTrue();
        assertThat(work.resolve("b")).hasContent("moment/b");
        assertThat(work.resolve("c")).hasContent("moment/c");
    }

    @Test
    void foldersOfS3GoWithTheirDirectoryAndTheBucketStays() {
        String bucket = ".s3-markers/shop/_";
        put("shop/a/1", bucket, bucket + "a/_", bucket + "a/_empty/_", bucket + "ab/_");

        ask("mv", "-r", "shop/a", "shop/b").succeeds();
        ask("cp", "-r", "shop/b", "shop/c").succeeds();
        assertThat(paths(bucket))
                .map(path -> path.substring(bucket.length()))
                .containsExactly("", "ab/_", "b/_", "b/_empty/_", "c/_", "c/_empty/_");

        ask("mv", "-r", "shop/b/empty", "shop/b/void").succeeds();
        assertFails(ask("mv", "-r", "shop/b/void", "shop/b/void/in"), ExitCode.USAGE, "is in the source");
        ask("rm", "-r", "shop/b/void").succeeds();
        assertThat(paths(bucket + "b/")).containsExactly(bucket + "b/_");
        ask("rm", "-r", "shop").succeeds();
        assertThat(paths(bucket)).containsExactly(bucket);
        // Other tests expect a group without S3.
        ask("rm", bucket).succeeds();
    }
}
