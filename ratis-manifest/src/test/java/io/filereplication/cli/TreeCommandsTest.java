package io.filereplication.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.manifest.RaftDirectory;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.ViewProto;
import io.filereplication.plugin.LocalCluster;
import io.filereplication.testing.Modes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Brings trees of files into a cluster of one member and out again, through the control socket. */
@Tag("slow")
class TreeCommandsTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Path OTHER_DISK = Path.of("/dev/shm");
    /** Names as other people's trees have them. */
    private static final List<String> USUAL =
            List.of(".hidden", "empty", "with space/Übersicht 2026.csv", "with space/deep/er/.x", "ä/日本語.txt");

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

    private static Said ask(String... arguments) {
        return askWith("", arguments);
    }

    private static Said askWith(String input, String... arguments) {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("--dir", home.toString()));
        return Said.run(input, all);
    }

    private static List<String> paths(String prefix) {
        return ask("ls", prefix, "--json").succeeds().json().stream()
                .map(entry -> entry.get("path").getAsString())
                .toList();
    }

    /** The fields that a backup must bring back. */
    private static List<String> entries(String prefix) {
        return ask("ls", prefix, "--json").succeeds().json().stream()
                .map(entry -> entry.get("path") + " " + entry.get("sha256") + " " + entry.get("created_at") + " "
                        + entry.get("attributes"))
                .toList();
    }

    private static void writeUsualTree(Path directory) throws IOException {
        for (String name : USUAL) {
            Path file = directory.resolve(name);
            Files.createDirectories(file.resolveSibling("."));
            Files.writeString(file, name.equals("empty") ? "" : name);
        }
        Files.createDirectories(directory.resolve("empty directory"));
        Files.createSymbolicLink(directory.resolve("link"), Path.of("empty"));
    }

    private static List<String> below(String prefix) {
        return USUAL.stream().map(name -> prefix + name).toList();
    }

    /** Emptying a part of the trash ends the round, so the deleted file gets a directory of the trash. */
    private void putAndTrash(String path) throws IOException {
        ask("put", Files.writeString(work.resolve("source"), path).toString(), path)
                .succeeds();
        ask("rm", path).succeeds();
        ask("put", work.resolve("source").toString(), "scratch").succeeds();
        ask("rm", "scratch").succeeds();
        ask("trash", "empty", "scratch", "--yes").succeeds();
    }

    @Test
    void aRestoreBesideADamagedListOfTheTrashRestoresTheRestAndSaysThatItIsIncomplete() throws Exception {
        ask("trash", "empty", "--yes").succeeds();
        Path trash = home.resolve("files/.filereplication/trash");
        putAndTrash("damaged/a");
        Path list = await().atMost(TIMEOUT)
                .until(() -> RaftDirectory.list(trash, "*"), found -> found.size() == 1)
                .get(0)
                .resolve("list");
        putAndTrash("damaged/b");
        Files.writeString(list, "this is not a list");

        Said restore = ask("restore", "damaged/");

        assertThat(restore.code()).isEqualTo(ExitCode.NOT_FOUND.number());
        assertThat(restore.err()).contains("incomplete", "list is damaged");
        assertThat(paths("damaged/")).containsExactly("damaged/b");
        assertThat(ask("restore", "--list").err()).contains("incomplete");
        ask("trash", "empty", "--yes").succeeds();
        assertThat(ask("restore", "--list").succeeds().err()).doesNotContain("incomplete");
    }

    @Test
    void aTreeIsPutWithItsNames() throws Exception {
        writeUsualTree(work);
        Files.createDirectories(work.resolve("x/.filereplication"));
        Files.writeString(work.resolve("x/.filereplication/journal"), "of a node");

        Said put = ask("put", "-r", work.toString(), "put tree/", "-a", "tier=cold", "--json")
                .succeeds();

        assertThat(paths("put tree/")).containsExactlyInAnyOrderElementsOf(below("put tree/"));
        assertThat(put.err()).contains("Left out: ", "/link is a link", "/x/.filereplication belongs to a node");
        assertThat(put.json())
                .as("one change")
                .extracting(entry -> entry.get("lsn").getAsString().replaceFirst("\\..*", ""))
                .hasSize(USUAL.size())
                .containsOnly(put.json().get(0).get("lsn").getAsString().replaceFirst("\\..*", ""));
        assertThat(put.json())
                .extracting(entry -> entry.get("attributes").toString())
                .containsOnly("{\"tier\":\"cold\"}");
    }

    @Test
    void aTreeWithABadNameIsRejectedBeforeAnythingIsPut() throws Exception {
        Files.writeString(work.resolve("good"), "x");
        Files.writeString(work.resolve("back\\slash"), "x");

        Said put = ask("put", "-r", work.toString(), "refused/");

        assertThat(put.code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(put.err()).contains("back\\slash", "backslash");
        assertThat(paths("refused/")).isEmpty();
    }

    @Test
    void onlyListedFilesArePut() throws Exception {
        writeUsualTree(work);

        askWith("./.hidden\n\n" + work + "/ä/日本語.txt\n", "put", "--files-from", "-", work.toString(), "list/")
                .succeeds();
        Said outside = askWith("../x\n", "put", "--files-from", "-", work.toString(), "list/");
        Said missing = askWith("empty\nnothing\n", "put", "--files-from", "-", work.toString(), "list/");

        assertThat(paths("list/")).containsExactlyInAnyOrder("list/.hidden", "list/ä/日本語.txt");
        assertThat(outside.code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(outside.err()).contains("../x, which is not below");
        assertThat(missing.code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(missing.err()).contains("nothing");
    }

    @Test
    void aListFromWindowsIsRead() throws Exception {
        writeUsualTree(work);

        askWith("\uFEFFempty\r\n.hidden\r\n", "put", "--files-from", "-", work.toString(), "windows/")
                .succeeds();

        assertThat(paths("windows/")).containsExactly("windows/.hidden", "windows/empty");
    }

    @Test
    void aWrongListIsRejectedWithTheWayOut() throws Exception {
        writeUsualTree(work);

        Map.of(
                        ".\n./empty\n", "find . -type f",
                        "empty\nwith space\n", "find . -type f",
                        "out/empty\n", "Names in the list begin below " + work)
                .forEach((list, wayOut) -> {
                    Said put = askWith(list, "put", "--files-from", "-", work.toString(), "wrong list/");
                    assertThat(put.code()).isEqualTo(ExitCode.USAGE.number());
                    assertThat(put.err()).contains(wayOut);
                });
        assertThat(paths("wrong list/")).isEmpty();
    }

    @Test
    void aDirectoryWithoutTheOptionIsRejectedWithTheOption() {
        assertThat(ask("put", work.toString(), "plain/").err()).contains("'fr put -r'");
    }

    @Test
    void aBackupAmongTheNodesFilesIsRejectedAndLeavesNothing() throws Exception {
        Path link = Files.createSymbolicLink(work.resolve("link"), home.resolve("files"));

        for (Path root : List.of(home.resolve("files"), link)) {
            Said backup = ask("backup", root.resolve("inside/backups").toString());

            assertThat(home.resolve("files/inside")).doesNotExist();
            assertThat(backup.code()).isEqualTo(ExitCode.USAGE.number());
            assertThat(backup.err()).contains("A backup cannot be inside");
        }
    }

    @Test
    void backupsAndViewsNameTheirLogIndex() throws Exception {
        Path source = Files.writeString(work.resolve("source"), "x");
        String lsn = ask("put", source.toString(), "indexed", "--json")
                .succeeds()
                .json()
                .get(0)
                .get("lsn")
                .getAsString();
        long put = Long.parseLong(lsn.replaceFirst("\\..*", ""));

        Said local = ask("backup", work.resolve("backups").toString(), "--local", "--json")
                .succeeds();
        Said view = ask("view", "indexed", home.resolve("indexed").toString()).succeeds();

        JsonObject backup = local.json().get(0);
        assertThat(backup.get("log_index").getAsLong()).isGreaterThanOrEqualTo(put);
        assertThat(backup.get("may_be_behind").getAsBoolean()).isTrue();
        assertThat(local.err()).contains("may be behind");
        assertThat(Files.readAllLines(Path.of(backup.get("directory").getAsString(), ".filereplication/files"))
                        .get(0))
                .contains("\"format\":1,", "\"log_index\":" + backup.get("log_index"));
        assertThat(view.out()).contains("shows 1 file, at log index ");
    }

    @Test
    void aBackupThatCannotBeWrittenSaysWhy() throws Exception {
        Path file = Files.writeString(work.resolve("file"), "x");

        Said backup = ask("backup", file.toString());

        assertThat(backup.code()).isEqualTo(ExitCode.FAILED.number());
        assertThat(backup.err()).contains(file + " is in the way");
    }

    @Test
    void anAttributeWithTwoValuesIsRejected() throws Exception {
        Path source = Files.writeString(work.resolve("source"), "x");

        Said twice = ask("put", source.toString(), "twice", "-a", "tier=hot", "--attribute", "tier=cold");
        Said same = ask("change", "--put", source + "=same", "-a", "tier=hot", "-a", "tier=hot", "--json");

        assertThat(twice.code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(twice.err()).contains("'tier' two values, 'hot' and 'cold'");
        assertThat(paths("twice")).isEmpty();
        assertThat(same.succeeds().out()).contains("{\"tier\":\"hot\"}");
    }

    @Test
    void filesThatLieInPlaceAreRegisteredAndBadOnesAreNamed() throws Exception {
        Path tree = Files.createDirectories(home.resolve("files/placed"));
        writeUsualTree(tree);
        Path bad = Files.writeString(tree.resolve("back\\slash"), "x");

        Said first = ask("register", "placed/", "-a", "tier=cold", "--json");
        Said again = ask("register", "placed/");
        Files.delete(bad);
        Said nothing = ask("register", "placed/");

        assertThat(first.code()).isEqualTo(ExitCode.NOT_FOUND.number());
        assertThat(first.json()).hasSize(2);
        assertThat(first.json().get(0).get("path").getAsString()).isEqualTo("placed/back\\slash");
        assertThat(first.json().get(1).toString()).isEqualTo("{\"failed\":1,\"registered\":5,\"skipped\":0}");
        assertThat(first.err()).contains("Left out: placed/link is a link");
        assertThat(paths("placed/")).containsExactlyInAnyOrderElementsOf(below("placed/"));
        assertThat(again.code()).isEqualTo(ExitCode.NOT_FOUND.number());
        assertThat(again.out()).contains("0 files are newly registered, 1 could not be registered");
        assertThat(nothing.succeeds().out()).contains("there is no unregistered file in 'placed/'");
    }

    @Test
    void aLargeTreeIsRegisteredInPlace() throws Exception {
        int files = 10_000;
        for (int i = 0; i < files; i++) {
            Path directory = home.resolve("files/large/" + i / 1_000);
            if (i % 1_000 == 0) {
                Files.createDirectories(directory);
            }
            Files.writeString(directory.resolve("f" + i), "file " + i);
        }

        Said registered = ask("register", "large/", "--json").succeeds();

        assertThat(registered.json().get(0).get("registered").getAsInt()).isEqualTo(files);
        assertThat(paths("large/")).hasSize(files);
    }

    @Test
    void aBackupBringsBackFilesWithAttributesAndTimes() throws Exception {
        writeUsualTree(work);
        ask("put", "-r", work.toString(), "saved/", "-a", "tier=cold").succeeds();
        List<String> before = entries("saved/");
        Path backups = home.resolve("backups");

        JsonObject backup =
                ask("backup", backups.toString(), "--json").succeeds().json().get(0);
        assertThat(backup.get("copied_bytes").getAsLong()).as("hard links").isZero();
        assertThat(Files.getPosixFilePermissions(Path.of(backup.get("directory").getAsString())))
                .as("only the storage root keeps the files private")
                .isEqualTo(PosixFilePermissions.fromString("rwx------"));
        Path copyOfAnOldOne = Files.createDirectories(backups.resolve("old/.filereplication"));
        Files.writeString(copyOfAnOldOne.resolve("files"), "{\"format\":1,\"files\":0,\"bytes\":0}\n");
        ask("rm", "saved/.hidden", "saved/empty").succeeds();
        Path other = Files.writeString(home.resolve("other"), "newer");
        ask("put", other.toString(), "saved/ä/日本語.txt").succeeds();

        Said rejected = ask("restore", "--from", backups.toString(), "saved/");
        assertThat(rejected.code()).isEqualTo(ExitCode.REFUSED.number());
        assertThat(rejected.err()).contains("saved/ä/日本語.txt would be replaced", "--replace");
        assertThat(paths("saved/")).doesNotContain("saved/empty");

        assertThat(ask("restore", "--from", backups.toString(), "saved").err()).contains("write saved/");
        ask("restore", "--from", backups.toString(), "saved/.hidden").succeeds();
        assertThat(paths("saved/")).contains("saved/.hidden");
        Said restored = ask("restore", "--from", backup.get("directory").getAsString(), "saved/", "--replace");
        assertThat(restored.succeeds().err()).contains("saved/ä/日本語.txt is replaced");
        assertThat(entries("saved/")).isEqualTo(before);
    }

    @Test
    void aDamagedFileOfABackupIsLeftOutAndNamed() throws Exception {
        for (String name : List.of("a", "b", "c")) {
            Files.writeString(work.resolve(name), "content of " + name);
        }
        ask("put", "-r", work.toString(), "rot/").succeeds();
        Path backups = home.resolve("rotten");
        Path backup = Path.of(ask("backup", backups.toString(), "--json")
                .succeeds()
                .json()
                .get(0)
                .get("directory")
                .getAsString());
        ask("rm", "rot/a", "rot/b", "rot/c").succeeds();
        // Replaces the names, because the files are links.
        Files.delete(backup.resolve("rot/a"));
        Files.writeString(backup.resolve("rot/a"), "CONTENT OF a");
        Files.delete(backup.resolve("rot/b"));

        Said restored = ask("restore", "--from", backups.toString(), "rot/");

        assertThat(restored.code()).isEqualTo(ExitCode.NOT_FOUND.number());
        assertThat(restored.err()).contains("rot/a is damaged in the backup", "rot/b is missing in the backup");
        assertThat(paths("rot/")).containsExactly("rot/c");
    }

    @Test
    void anInterruptedBackupIsNoBackup() throws Exception {
        Path backups = home.resolve("interrupted");
        Path unfinished = Files.createDirectories(backups.resolve("2026-01-01T00-00-00Z.unfinished/.filereplication"));
        Path links = Files.createDirectories(backups.resolve(".linking/links"));
        Path others = Files.createDirectories(backups.resolve("report.unfinished"));
        Files.writeString(unfinished.resolve("files"), "{\"format\":1,\"files\":0,\"bytes\":0}\n");

        Said newest = ask("restore", "--from", backups.toString());
        Said named = ask("restore", "--from", unfinished.getParent().toString());
        ask("backup", backups.toString()).succeeds();

        assertThat(newest.code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(newest.err()).contains("There is no backup in");
        assertThat(named.code()).isEqualTo(ExitCode.USAGE.number());
        assertThat(named.err()).contains("was interrupted");
        assertThat(unfinished).doesNotExist();
        assertThat(links.getParent()).doesNotExist();
        assertThat(others).as("somebody else's").exists();
    }

    private static JsonObject nextBackup(Path backups) {
        return ask("backup", backups.toString(), "--json").succeeds().json().get(0);
    }

    @Test
    void aBackupOnAnotherDiskCopiesOnlyNewFiles() throws Exception {
        assumeThat(Files.isWritable(OTHER_DISK)
                        && !Files.getFileStore(OTHER_DISK).equals(Files.getFileStore(home)))
                .isTrue();
        Path backups = Files.createTempDirectory(OTHER_DISK, "backups");
        try {
            Path source = Files.writeString(work.resolve("source"), "old");
            ask("put", source.toString(), "disk/old").succeeds();
            JsonObject first = ask("backup", backups.toString(), "--json")
                    .succeeds()
                    .json()
                    .get(0);
            assertThat(first.get("copied_bytes")).isEqualTo(first.get("bytes"));
            Files.writeString(source, "newer");
            ask("put", source.toString(), "disk/new").succeeds();
            assertThat(nextBackup(backups).get("copied_bytes").getAsLong()).isEqualTo(5);

            Path last = Path.of(nextBackup(backups).get("directory").getAsString());
            Files.writeString(Modes.writable(last.resolve("disk/new")), "NEWER");
            Path next = Path.of(nextBackup(backups).get("directory").getAsString());
            assertThat(next.resolve("disk/new"))
                    .as("changed in the last backup")
                    .hasContent("newer");

            Files.writeString(next.resolve(".filereplication/files"), "{");
            assertThat(nextBackup(backups).get("copied_bytes").getAsLong())
                    .as("the last list is damaged, and the backup before has the changed file")
                    .isEqualTo(5);
        } finally {
            try (Stream<Path> all = Files.walk(backups)) {
                for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(each);
                }
            }
        }
    }

    private Map<String, Long> followed(String name, Map<String, Long> last) throws Exception {
        ViewProto.Builder view = ViewProto.newBuilder()
                .setPrefix("followed/")
                .setDirectory(work.resolve(name).toString())
                .setWaitMillis(TIMEOUT.toMillis())
                .setUnless(last.getOrDefault("switch", 0L))
                .setUnlessFingerprint(last.getOrDefault("fingerprint", 0L));
        try (ControlClient client = ControlClient.connect(home.resolve(ControlSocket.DEFAULT_NAME))) {
            return client.run(RequestProto.newBuilder().setView(view), reply -> {})
                    .getTotalsMap();
        }
    }

    @Test
    void aFollowedPrefixGetsNoViewForOtherFiles() throws Exception {
        String source = Files.writeString(work.resolve("source"), "x").toString();
        ask("put", source, "followed/a").succeeds();
        Map<String, Long> first = followed("first", Map.of());

        ask("put", source, "unfollowed/a").succeeds();
        assertThat(followed("second", first)).containsExactly(Map.entry("switch", first.get("switch")));
        assertThat(work.resolve("second")).doesNotExist();

        ask("put", source, "followed/b").succeeds();
        assertThat(followed("third", first)).containsEntry("files", 2L);
    }
}
