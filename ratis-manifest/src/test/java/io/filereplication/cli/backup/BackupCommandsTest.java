package io.filereplication.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cli.Said;
import io.filereplication.manifest.Change;
import io.filereplication.node.backup.Backup;
import io.filereplication.node.backup.BackupList;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.LocalCluster;
import io.filereplication.testing.Modes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs {@code backup} and {@code restore} against a cluster of one member. Each test has its own directory in the
 * cluster.
 */
@Tag("slow")
class BackupCommandsTest {
    @TempDir
    static Path home;

    @TempDir
    Path backups;

    @AutoClose
    private static final LocalCluster cluster = new LocalCluster();

    @BeforeAll
    static void startNode() throws Exception {
        cluster.startFrNode(home, Map.of());
    }

    private static Said fr(Object... arguments) {
        return withInput("", arguments);
    }

    private static Said withInput(String input, Object... arguments) {
        List<String> all = new ArrayList<>();
        for (Object argument : arguments) {
            all.add(argument.toString());
        }
        all.addAll(List.of("--dir", home.toString()));
        return Said.run(input, all);
    }

    private static void put(String path, String content) {
        withInput(content, "put", "-", path, "-a", "etag=\"" + content + "\"").succeeds();
    }

    private static String get(String path) {
        return fr("get", path, "-", "--wait", "60s").succeeds().out();
    }

    private static List<String> paths(String prefix) {
        return fr("ls", prefix, "--json").succeeds().json().stream()
                .map(entry -> entry.get("path").getAsString())
                .toList();
    }

    private static void fails(Said said, ExitCode code, String... words) {
        assertThat(said.code()).as("%s", said).isEqualTo(code.number());
        assertThat(said.err() + said.out()).contains(words);
    }

    private Path backUp(String prefix) {
        return Path.of(fr("backup", backups, "--prefix", prefix, "--json")
                .succeeds()
                .json()
                .get(0)
                .get("directory")
                .getAsString());
    }

    /** Gives a backup a file of its own, because the link is the node's file too. */
    private static void replace(Path file, String content) throws IOException {
        Files.delete(file);
        Files.writeString(file, content);
    }

    @Test
    void aFileThatWasChangedInPlaceIsNotBackedUp() throws Exception {
        put("changed/a", "right");
        Files.writeString(Modes.writable(home.resolve("files/changed/a")), "wrong");

        Said backup = fr("backup", backups, "--prefix", "changed/", "--wait", "0");
        fr("rm", "changed/a").succeeds();

        assertThat(backup.code()).isNotZero();
        assertThat(backup.err()).contains("changed/a is damaged on this node, which fetches it again");
        assertThat(fr("backup", backups, "--list").succeeds().out()).isEmpty();
    }

    @Test
    void registeredFilesWhoseBytesAreLostComeBack() throws Exception {
        put("lost/deleted", "one");
        put("lost/damaged", "two");
        put("lost/fine", "three");
        Path backup = backUp("lost/");
        Files.delete(home.resolve("files/lost/deleted"));
        replace(home.resolve("files/lost/damaged"), "TWO");

        Said restored = fr("restore", "--from", backup).succeeds();

        assertThat(restored.err()).contains("Using the backup " + backup + ": 3 files of 11 B below 'lost/'", " old");
        assertThat(restored.out()).contains("1 file was already up to date");
        assertThat(get("lost/deleted") + get("lost/damaged")).isEqualTo("onetwo");
    }

    @Test
    void deleteMakesThePrefixEqualToTheBackupAndTouchesNothingElse() {
        put("equal/in/file", "1");
        put("equal/in/directory/x", "2");
        Path backup = backUp("equal/in/");
        fr("rm", "equal/in/file", "equal/in/directory/x").succeeds();
        List.of("equal/in/file/y", "equal/in/directory", "equal/out").forEach(path -> put(path, "new"));
        List<String> before = paths("equal/");

        Said planned = fr("restore", "--from", backup, "--delete", "--dry-run").succeeds();
        assertThat(planned.out().lines())
                .containsExactlyInAnyOrder(
                        "equal/in/directory/x would be restored",
                        "equal/in/file would be restored",
                        "equal/in/directory would be deleted",
                        "equal/in/file/y would be deleted");
        assertThat(paths("equal/")).isEqualTo(before);
        fails(fr("restore", "--from", backups, "--delete"), ExitCode.USAGE, "only backups of a prefix");

        fr("restore", "--from", backup, "equal/", "--delete").succeeds();

        assertThat(paths("equal/")).containsExactly("equal/in/directory/x", "equal/in/file", "equal/out");
    }

    @Test
    void aDamagedOrForeignBackupDeletesNothing() throws Exception {
        put("doubt/a", "good");
        Path backup = backUp("doubt/");
        fr("rm", "doubt/a").succeeds();
        put("doubt/b", "new");
        replace(backup.resolve("doubt/a"), "evil");

        fails(fr("restore", "--from", backup, "--delete"), ExitCode.NOT_FOUND, "doubt/a is damaged");
        fails(fr("backup", backups, "--check"), ExitCode.NOT_WELL, "doubt/a is damaged in " + backup);
        replace(backup.resolve("doubt/a"), "good");
        assertThat(fr("backup", backup, "--check").succeeds().out()).contains("is intact");
        Path list = backup.resolve(".filereplication/files");
        String ours = Files.readString(list);
        Files.delete(backup.resolve(".filereplication/files.sha256"));
        Files.writeString(list, ours.replace("\"history\":\"", "\"history\":\"x"));
        fails(fr("restore", "--from", backup, "--delete"), ExitCode.REFUSED, "another cluster");
        Files.writeString(list, ours.replace("\"excluded\":0", "\"excluded\":4"));
        fails(fr("restore", "--from", backup, "--delete"), ExitCode.REFUSED, "left 4 files out");

        assertThat(paths("doubt/")).containsExactly("doubt/b");
        assertThat(fr("restore", "--from", backup).succeeds().err())
                .contains("doubt/b is not in the backup, and stays");
        fr("restore", "--from", backup, "--delete", "--force").succeeds();
        assertThat(paths("doubt/")).containsExactly("doubt/a");
    }

    @Test
    void filesAreRestoredUnderOtherNamesWithTheirAttributes() {
        put("here/d/a", "1");
        backUp("here/");

        fr("restore", "--from", backups, "here/", "--to", "there/tree").succeeds();
        fr("restore", "--from", backups, "here/d/a", "--to", "there/").succeeds();
        Said renamed = fr("restore", "--from", backups, "here/d/a", "--to", "there/b", "--json");

        assertThat(paths("there/")).containsExactly("there/a", "there/b", "there/tree/d/a");
        assertThat(renamed.succeeds().json().get(0).get("attributes"))
                .isEqualTo(fr("ls", "here/", "--json").json().get(0).get("attributes"));
    }

    @Test
    void aMoveThatSharesItsFileWithABackupIsUndone() throws Exception {
        String large = "0123456789".repeat(110_000);
        withInput(large, "put", "-", "moved/a").succeeds();
        Path before = backUp("moved/");
        fr("mv", "moved/a", "moved/b").succeeds();
        Path after = backUp("moved/");

        fr("restore", "--from", before, "--delete").succeeds();
        assertThat(paths("moved/")).containsExactly("moved/a");
        fr("restore", "--from", after).succeeds();

        assertThat(List.of(get("moved/a"), get("moved/b"))).allMatch(large::equals);
        fr("backup", backups, "--check").succeeds();
    }

    @Test
    void aDeletedFileThatWasChangedInPlaceIsNotRestored() throws Exception {
        put("spoiled/a", "right");
        Path backup = backUp("spoiled/");
        fr("rm", "spoiled/a").succeeds();
        fr("restore", "spoiled/", "--dry-run").succeeds();
        Files.writeString(Modes.writable(backup.resolve("spoiled/a")), "through the link");

        assertThat(fr("restore", "spoiled/").code()).isNotZero();
        assertThat(paths("spoiled/")).isEmpty();
    }

    @Test
    void anEmptyTargetIsNotTheWholeCluster() {
        put("unset/a", "1");
        Path backup = backUp("unset/");

        Said said = fr("restore", "--from", backup, "unset/", "--to", "", "--delete", "--dry-run");

        fails(said, ExitCode.USAGE, "--to is empty");
    }

    @Test
    void moreFilesCanBeNamedThanOneChangeHas() {
        put("named/a", "1");
        List<Object> arguments = new ArrayList<>(List.of("restore", "--from", backUp("named/")));
        for (int i = 0; i <= Change.MAX_OPERATIONS; i++) {
            arguments.add("named/a");
        }

        assertThat(fr(arguments.toArray()).succeeds().out()).contains("1 file was already up to date");
    }

    @Test
    void theWordsOfOtherProgramsLeadToTheOptions() {
        fails(fr("backup", "list", backups), ExitCode.USAGE, "'fr backup DIRECTORY --list'");
        fails(fr("backup", backups, "check"), ExitCode.USAGE, "'fr backup DIRECTORY --check'");
        fails(fr("backup", backups, "sales/"), ExitCode.USAGE, "'sales/'", "--prefix");

        // Without a node, so that nothing is written to the working directory.
        Said alone = Said.run("", List.of("backup", "prune", "--dir", backups.toString()));
        assertThat(alone.err()).contains("'prune' is taken for the directory", "--prune --keep N");
        Said meant = Said.run("", List.of("backup", "./prune", "--dir", backups.toString()));
        assertThat(meant.err()).doesNotContain("--keep");
        assertThat(alone.code()).isEqualTo(meant.code());
    }

    @Test
    void anEmptyBackupOrOneFromTheFutureDoesNotWin() throws Exception {
        put("choice/a", "1");
        Path good = Files.move(backUp("choice/"), backups.resolve("2020-01-01T00-00-00Z.prefix"));
        Path future = Files.move(backUp("choice/"), backups.resolve("2999-01-01T00-00-00Z.prefix"));
        fails(fr("restore", "--from", backups, "choice/"), ExitCode.USAGE, "from the future", good.toString());

        Files.move(future, backups.resolve("aside"));
        Path empty = Files.createDirectory(backups.resolve("2021-01-01T00-00-00Z"));
        BackupList.write(new Backup(empty, "", 0, 0, 1, 0, ""), List.of());
        fails(fr("restore", "--from", backups, "choice/"), ExitCode.USAGE, "is empty", good.toString());
        fails(fr("restore", "--from", empty, "--delete"), ExitCode.REFUSED, "the backup is empty");
        assertThat(fr("restore", "--from", empty).succeeds().err()).contains("0 files");
    }

    /** Writes a backup, and makes it one of the cluster with this history. */
    private Path foreignBackup(String prefix, String year, String history) throws IOException {
        Path backup = Files.move(backUp(prefix), backups.resolve(year + "-01-01T00-00-00Z.prefix"));
        Path list = backup.resolve(".filereplication/files");
        Files.delete(backup.resolve(".filereplication/files.sha256"));
        Files.writeString(list, Files.readString(list).replace("\"history\":\"", "\"history\":\"" + history));
        return backup;
    }

    @Test
    void aNewerBackupOfAnotherClusterDoesNotWinOverThisClustersBackup() throws Exception {
        put("shared/a", "ours");
        Path own = Files.move(backUp("shared/"), backups.resolve("2020-01-01T00-00-00Z.prefix"));
        put("shared/a", "theirs");
        foreignBackup("shared/", "2021", "second");
        Path newest = foreignBackup("shared/", "2022", "third");
        fr("rm", "shared/a").succeeds();

        fails(fr("restore", "--from", backups, "shared/"), ExitCode.USAGE, own + " is of this one", newest.toString());
        assertThat(paths("shared/")).isEmpty();
        fr("restore", "--from", own).succeeds();
        assertThat(get("shared/a")).isEqualTo("ours");

        // A new cluster has no backup of its own.
        Files.move(own, backups.resolve("aside"));
        fr("restore", "--from", backups, "shared/", "--replace").succeeds();
        assertThat(get("shared/a")).isEqualTo("theirs");
    }

    @Test
    void asOfUndoesAJobAndARepetitionChangesNothing() {
        List.of("job/twice", "job/once", "job/moved", "job/deleted", "job/again", "job/untouched")
                .forEach(path -> put(path, "good"));
        put("job/twice", "wrong 1");
        put("job/twice", "wrong 2");
        put("job/once", "wrong");
        put("job.tmp", "wrong");
        fr("mv", "-f", "job.tmp", "job/moved").succeeds();
        fr("rm", "job/deleted", "job/again").succeeds();
        put("job/again", "wrong");
        fr("rm", "job/again").succeeds();
        fr("catch-up").succeeds();
        String firstHeading = fr("restore", "--list", "job/").succeeds().err().split("--removed-from ", -1)[1];
        String asOf = "--as-of=" + firstHeading.split(" ", -1)[0];

        // An interrupted run has finished these paths.
        fr("restore", "job/twice", "job/deleted", "--replace", asOf).succeeds();
        Said rest = fr("restore", "job/", "--replace", "--json", asOf).succeeds();

        assertThat(rest.json())
                .extracting(entry -> entry.get("path").getAsString())
                .containsExactlyInAnyOrder("job/again", "job/moved", "job/once");
        assertThat(paths("job/")).hasSize(6).allMatch(path -> get(path).equals("good"));
        String entries = fr("ls", "job/", "--json").out();
        assertThat(fr("restore", "job/", "job/deleted", "--replace", asOf)
                        .succeeds()
                        .err())
                .contains("nothing to restore");
        assertThat(fr("ls", "job/", "--json").out()).isEqualTo(entries);

        put("job/new", "later");
        assertThat(fr("restore", "job/new", "--replace", asOf).succeeds().out()).isEmpty();
    }

    @Test
    void keepPrunesAfterTheBackup() throws Exception {
        put("keep/a", "1");
        Path old = Files.move(backUp("keep/"), backups.resolve("2020-01-01T00-00-00Z.prefix"));
        Path newer = Files.move(backUp("keep/"), backups.resolve("2021-01-01T00-00-00Z.prefix"));

        assertThat(fr("backup", backups, "--prune", "--keep", 1, "--dry-run")
                        .succeeds()
                        .out())
                .contains(old + " would be pruned");
        fails(fr("backup", backups, "--keep", 0), ExitCode.USAGE, "at least 1");
        fails(fr("backup", old), ExitCode.USAGE, "is a backup itself");
        fails(fr("backup", backups, "--prefix", "kep/", "--keep", 1), ExitCode.NOT_FOUND, "'kep/'");
        assertThat(old).exists();
        fr("backup", backups, "--prefix", "keep/", "--keep", 2).succeeds();

        assertThat(fr("backup", backups, "--list", "--json").succeeds().json())
                .extracting(backup -> backup.get("directory").getAsString())
                .hasSize(2)
                .startsWith(newer.toString());
    }

    @Test
    void pruningTakesOnlyTheBackupsOfTheNamedPrefix() throws Exception {
        List.of("series/a/1", "series/b/1").forEach(path -> put(path, "1"));
        Path a = Files.move(backUp("series/a/"), backups.resolve("2020-01-01T00-00-00Z.prefix"));
        Files.move(backUp("series/a/"), backups.resolve("2021-01-01T00-00-00Z.prefix"));
        Path b = Files.move(backUp("series/b/"), backups.resolve("2022-01-01T00-00-00Z.prefix"));

        fr("backup", backups, "--prefix", "series/b/", "--keep", 1).succeeds();
        assertThat(b).doesNotExist();
        fr("backup", backups, "--prune", "--prefix", "series/b/", "--keep", 1).succeeds();
        assertThat(fr("backup", backups, "--prune", "--prefix", "", "--keep", 1)
                        .succeeds()
                        .err())
                .contains("--prefix is empty");
        assertThat(a).exists();

        fr("backup", backups, "--prune", "--prefix", "series/a/", "--keep", 1).succeeds();
        assertThat(a).doesNotExist();
        Said unset = Said.run("", List.of("backup", backups.toString(), "--prefix=", "--keep=1", "--dir=" + backups));
        assertThat(unset.err()).contains("--prefix is empty");
    }

    @Test
    void aBackupSaysIfItsPrefixTakesMoreThanADirectory() {
        List.of("shop/a", "shop-archive/a").forEach(path -> put(path, "1"));

        assertThat(fr("backup", backups, "--prefix", "shop").succeeds().err())
                .contains("'shop' also matches shop-archive/a");

        String backup = fr("backup", backups, "--list", "--json")
                .json()
                .get(0)
                .get("directory")
                .getAsString();
        List.of("shop/new", "shop-archive/new").forEach(path -> put(path, "2"));
        List<String> restore = List.of("restore", "--from", backup, "--delete", "--dir", home.toString());
        fails(
                Said.run("n\n", restore, true),
                ExitCode.REFUSED,
                "also deletes 1 file beside it, such as shop-archive/new");
        assertThat(paths("shop")).hasSize(4);
        assertThat(fr("restore", "--from", backup, "shop-archive/", "--delete", "--dry-run")
                        .succeeds()
                        .err())
                .doesNotContain("beside");
        assertThat(Said.run("", restore).succeeds().err()).contains("such as shop-archive/new");
        assertThat(paths("shop")).containsExactly("shop-archive/a", "shop/a");
    }

    @Test
    void anOverwrittenFileGetsAnEarlierVersionBack() {
        List.of("first", "second", "mistake").forEach(content -> put("versions/a", content));

        String first = fr("restore", "--list", "versions/", "--replace", "--json")
                .succeeds()
                .json()
                .get(0)
                .get("version")
                .getAsString();
        assertThat(fr("restore", "--list", "versions/").out())
                .hasLineCount(2)
                .contains("(version " + first + ", replaced)");
        assertThat(fr("restore", "--list", "versions/", "--json").out())
                .as("scripts pass these paths to restore")
                .isEmpty();
        fails(fr("restore", "versions/a"), ExitCode.REFUSED, "add --replace");

        fails(fr("restore", "versions/a", "--replace"), ExitCode.USAGE, "has had 2 other versions");
        fr("restore", "versions/a", "--replace", "--since", "1h").succeeds();
        assertThat(get("versions/a")).isEqualTo("second");
        fr("restore", "versions/a", "--replace", "--from-version", first).succeeds();
        assertThat(get("versions/a")).isEqualTo("first");
        assertThat(fr("ls", "versions/", "--json").out()).contains("\\\"first\\\"");
        fails(fr("restore", "versions/a", "--replace", "--from-version", "0.0"), ExitCode.NOT_FOUND, "no version 0.0");
    }

    @Test
    void theCommandInTheWarningUndoesADeleteButNotTheCompactionBeforeIt() {
        List.of("rows/1", "rows/2", "rows/other").forEach(path -> put(path, path));
        withInput("both", "change", "--put=-=rows/merged", "--rm=rows/1", "--rm=rows/2")
                .succeeds();
        fr("catch-up").succeeds();
        fr("rm", "-r", "rows/").succeeds();

        Said declined = Said.run("n\n", List.of("restore", "rows/", "--dir", home.toString()), true);

        fails(declined, ExitCode.REFUSED, "a merged file with its inputs", "Restore all 4 files?");
        assertThat(paths("rows/")).isEmpty();

        String suggested = declined.err().replaceFirst("(?s).*instead: fr ([^\n]*).*", "$1");
        Said.run("", List.of(suggested.split(" ", -1)), true).succeeds();
        assertThat(paths("rows/")).containsExactly("rows/merged", "rows/other");

        fr("rm", "-r", "rows/").succeeds();
        assertThat(fr("restore", "rows/").succeeds().err()).contains("a merged file with its inputs");
        assertThat(paths("rows/")).as("a script is only warned").hasSize(4);
    }

    @Test
    void theDeletedFilesOfADirectoryComeBackInOneChange() {
        List.of("tree/a", "tree/d/b", "tree/replaced", "tree2/c").forEach(path -> put(path, "old"));
        put("tree/replaced", "new");
        fr("rm", "tree/a", "tree/d/b", "tree2/c").succeeds();

        assertThat(fr("restore", "tree/", "--dry-run").succeeds().out()).hasLineCount(2);
        fails(fr("restore", "tree"), ExitCode.NOT_FOUND, "write tree/");
        fails(fr("restore", "tree/", "--since", "0"), ExitCode.NOT_FOUND, "keeps no deleted file tree/");
        Said restored = fr("restore", "tree/", "--json").succeeds();

        assertThat(paths("tree")).containsExactly("tree/a", "tree/d/b", "tree/replaced");
        assertThat(get("tree/replaced")).isEqualTo("new");
        assertThat(restored.json().stream()
                        .map(entry -> entry.get("lsn").getAsString().replaceFirst("\\..*", ""))
                        .distinct())
                .hasSize(1);
    }
}
