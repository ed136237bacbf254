package io.filereplication.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.Said;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.LocalCluster;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * {@code fr restore} on real nodes. {@code RemovalRecordsTest} has many more histories, with crashes and steps of the
 * clock, but without the command and the trash.
 */
@Tag("slow")
@Timeout(300)
class UndoTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final int NOT_FOUND = ExitCode.NOT_FOUND.number();

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final List<EmbeddedMember> running = new ArrayList<>();
    private final EmbeddedMember n1 = cluster.member("n1");

    /** The contents and attributes at one time, and the paths that a move has emptied since. */
    private record Moment(Instant time, Map<String, String> files, Set<String> moved) {}

    private static Said fr(EmbeddedMember member, String input, Object... words) {
        List<String> arguments = new ArrayList<>();
        for (Object word : words) {
            arguments.add(word.toString());
        }
        arguments.addAll(List.of("--dir", member.data().toString()));
        return Said.run(input, arguments);
    }

    private Said fr(Object... words) {
        return fr(running.get(0), "", words);
    }

    private void put(String path, String content) {
        fr(running.get(0), content, "put", "-", path).succeeds();
    }

    private void put(String path, String content, String attribute) {
        fr(running.get(0), content, "put", "-", path, "--attribute", attribute).succeeds();
    }

    private FileEntry entry(String path) {
        return Objects.requireNonNull(group(n1).files().get(FilePath.of(path)), path);
    }

    private void start(EmbeddedMember member, List<EmbeddedMember> all, String... settings) throws IOException {
        cluster.start(member.configured(all, settings));
        running.add(member);
    }

    private ReplicatedGroup group(EmbeddedMember member) {
        return cluster.node(member).group();
    }

    /** Waits until each running member has all files, and returns their digests and attributes. */
    private Map<String, String> level() {
        for (EmbeddedMember member : running) {
            await().atMost(TIMEOUT).pollDelay(Duration.ZERO).until(() -> {
                ReplicatedGroup group = group(member);
                group.files().awaitCurrent().get();
                return group.fullyCaughtUp()
                        && group.caughtUpIndex() >= group.manifest().lastEntryIndex();
            });
        }
        Map<String, String> files = new TreeMap<>();
        for (FileEntry entry : group(running.get(0)).manifest().list("d/").entries()) {
            files.put(entry.path().value(), entry.sha256().hex() + " " + entry.attributes());
        }
        return files;
    }

    /** Returns a time after the milliseconds of all earlier changes. */
    private static Instant nextMillisecond() {
        long now = System.currentTimeMillis();
        await().atMost(TIMEOUT).pollInterval(Duration.ofMillis(1)).until(() -> System.currentTimeMillis() > now);
        return Instant.ofEpochMilli(now + 1);
    }

    @Test
    void aRestoreInARandomHistoryIsRightOrSaysWhyNot() throws Exception {
        List<EmbeddedMember> all = List.of(n1, cluster.member("n2"), cluster.member("n3"));
        for (EmbeddedMember member : all) {
            start(member, all);
        }
        long seed = Long.getLong("undo.seed", 1);
        Random random = new Random(seed);
        List<Moment> moments = new ArrayList<>();
        int undone = 0;
        for (int step = 0; step < 70 || undone < 5; step++) {
            assertThat(step)
                    .as("seed %d has too few restores that succeed", seed)
                    .isLessThan(500);
            Map<String, String> files = level();
            moments.add(new Moment(nextMillisecond(), files, new HashSet<>()));
            String path = "d/" + random.nextInt(4);
            String other = "d/" + random.nextInt(4);
            int choice = random.nextInt(20);
            if (step % 20 == 10) {
                cluster.stop(running.remove(random.nextInt(running.size())));
            } else if (step % 20 == 16) {
                start(
                        all.stream()
                                .filter(each -> !running.contains(each))
                                .findAny()
                                .orElseThrow(),
                        all);
            } else if (choice < 2 && files.containsKey(path)) {
                fr("rm", path).succeeds();
            } else if (choice < 4 && files.containsKey(path) && !path.equals(other)) {
                fr("mv", "--force", path, other).succeeds();
                moments.forEach(moment -> moment.moved.add(path));
            } else if (choice < 13) {
                put(path, "content " + random.nextInt(3), "a=" + random.nextInt(2)); // one in three is a renewal
            } else {
                Moment moment = moments.get(Math.max(0, step - random.nextInt(15)));
                undone += restore(running.get(random.nextInt(running.size())), moment, files) ? 1 : 0;
            }
        }
    }

    /** Returns true if the restore has changed files, and has succeeded. */
    private boolean restore(EmbeddedMember member, Moment moment, Map<String, String> before) {
        Object[] command = {"restore", "d/", "--replace", "--as-of", moment.time};
        Said said = fr(member, "", command);
        Map<String, String> after = level();
        // A busy machine or an election can put any member behind.
        if (said.err().contains("it was not current between")) {
            assertThat(said.code()).isEqualTo(NOT_FOUND);
            assertThat(after).isEqualTo(before);
            return false;
        }
        Map<String, String> expected = new TreeMap<>(before);
        expected.putAll(moment.files);
        List<String> lost = expected.keySet().stream()
                .filter(path -> !expected.get(path).equals(after.get(path)))
                .toList();
        assertThat(expected.keySet()).containsAll(after.keySet());
        assertThat(moment.moved).as(said.err()).containsAll(lost);
        lost.forEach(path -> assertThat(said.err()).contains(path + " is not restored"));
        assertThat(said.code()).as(said.err()).isEqualTo(lost.isEmpty() ? 0 : NOT_FOUND);

        Said repeated = fr(member, "", command);
        assertThat(repeated.out()).isEmpty();
        assertThat(repeated.code()).isEqualTo(said.code());
        return lost.isEmpty() && !after.equals(before);
    }

    @Test
    void aRestoreNamesTheFilesThatHaveLeftTheTrashUnlessTheyLeftBeforeItsBounds() throws Exception {
        start(n1, List.of(n1));
        level();
        List.of("d/old", "d/emptied", "d/kept", "d/renewed").forEach(path -> put(path, "good"));
        fr("rm", "d/old").succeeds();
        fr("trash", "empty", "d/old").succeeds();
        Instant time = nextMillisecond();
        put("d/renewed", "good");
        put("d/renewed", "wrong");
        put("d/new", "new");

        fr("restore", "d/", "--replace", "--as-of", time).succeeds();
        assertThat(fr("get", "d/renewed", "-", "--wait", "1m").out()).isEqualTo("good");
        assertThat(level()).containsOnlyKeys("d/emptied", "d/kept", "d/new", "d/renewed");

        fr("rm", "d/emptied", "d/kept").succeeds();
        fr("trash", "empty", "d/emptied").succeeds();
        String deletedAt = fr("restore", "--list", "d/kept", "--json")
                .json()
                .get(0)
                .get("deleted_at")
                .getAsString();
        Said said = fr("restore", "d/", "--removed-from", deletedAt, "--removed-until", deletedAt);

        assertThat(said.code()).isEqualTo(NOT_FOUND);
        assertThat(said.err()).contains("d/emptied is not restored").doesNotContain("d/old");
        assertThat(group(n1).files().get(FilePath.of("d/kept"))).isNotNull();
    }

    @Test
    void aRestoreGivesEachPathTheAttributesOfItsTime() throws Exception {
        start(n1, List.of(n1));
        level();
        List<String> paths = List.of("d/changed", "d/deleted", "d/replaced", "d/returned", "d/reverted", "d/s3");
        paths.forEach(path -> put(path, "good", "version=1"));
        Map<String, String> before = level();
        Instant time = nextMillisecond();
        fr("rm", "d/returned").succeeds();
        paths.forEach(path -> put(path, "good", "version=2"));
        put("d/changed", "good", "version=3");
        fr("rm", "d/deleted").succeeds();
        put("d/replaced", "wrong", "version=3");
        put("d/reverted", "good", "version=1");
        put("d/s3", "good", "s3.0=metadata"); // a put of the same bytes would keep this attribute
        FileEntry changed = entry("d/changed");

        assertThat(fr("restore", "d/changed", "--as-of", time).err()).contains("add --replace");
        assertThat(fr("restore", "d/changed", "--replace", "--dry-run", "--as-of", time)
                        .succeeds()
                        .out())
                .contains("d/changed would get the attributes {version=1}");
        assertThat(entry("d/changed")).isEqualTo(changed);
        Said said = fr("restore", "d/", "--replace", "--as-of", time).succeeds();

        assertThat(level()).isEqualTo(before);
        assertThat(said.out()).doesNotContain("d/reverted");
        assertThat(said.err()).doesNotContain("attributes");
        assertThat(entry("d/changed").createdAt()).isEqualTo(changed.createdAt());
        assertThat(fr("restore", "d/", "d/s3", "--replace", "--as-of", time)
                        .succeeds()
                        .out())
                .isEmpty();
    }

    @Test
    void aMemberWithoutTheBytesNamesTheFileWhoseAttributesDifferAndRestoresTheOthers() throws Exception {
        EmbeddedMember n2 = cluster.member("n2");
        EmbeddedMember filtered = cluster.member("n3");
        List<EmbeddedMember> all = List.of(n1, n2, filtered);
        start(n1, all);
        start(n2, all);
        cluster.start(filtered.configured(all).setFilter((path, _) -> !path.startsWith("d/excluded")));
        running.add(filtered);
        level();
        List<String> paths = List.of("d/excluded", "d/wanted");
        paths.forEach(path -> put(path, "good", "version=1"));
        Map<String, String> before = level();
        Instant time = nextMillisecond();
        paths.forEach(path -> put(path, "good", "version=2"));

        Said said = fr(filtered, "", "restore", "d/", "--replace", "--as-of", time);

        assumeFalse(said.err().contains("it was not current between"), "an election has put the member behind");
        assertThat(said.code()).isEqualTo(NOT_FOUND);
        assertThat(said.err()).contains("d/excluded");
        assertThat(level()).containsEntry("d/wanted", before.get("d/wanted"));
    }

    @Test
    void aRestoreNamesAFileWhoseVersionIsGoneAndANameThatItDoesNotKnow() throws Exception {
        start(n1, List.of(n1));
        level();
        List.of("d/deleted", "d/replaced", "d/untouched").forEach(path -> put(path, "good"));
        fr("rm", "d/deleted").succeeds();
        Instant time = nextMillisecond();
        put("d/replaced", "wrong");
        level();
        fr("trash", "empty", "d/").succeeds();

        for (String name : List.of("d/replaced", "d/deleted", "d/typo", "typo/", "d/untouched/")) {
            Said said = fr("restore", name, "d/untouched", "--as-of", time);

            assertThat(said.code()).as(name).isEqualTo(NOT_FOUND);
            assertThat(said.err()).contains(name).doesNotContain("nothing to restore");
        }
        fr("restore", "d/", "d/untouched", "--as-of", time).succeeds();
    }
}
