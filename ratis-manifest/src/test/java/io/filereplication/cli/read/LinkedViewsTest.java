package io.filereplication.cli.read;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Views are named and deleted by the time for which a directory was followed. The wall clock has no influence. */
class LinkedViewsTest {
    @TempDir
    Path directory;

    private Duration time = Duration.ofDays(3);
    private LinkedViews views;
    private Duration keep = Duration.ofHours(1);
    private long diskBytes = 1L << 40;

    @BeforeEach
    void start() throws IOException {
        views = new LinkedViews(directory, keep, diskBytes, () -> time.toNanos(), Assertions::fail);
    }

    private void pass(Duration duration) {
        time = time.plus(duration);
    }

    /** Makes a view after a change. */
    private Path make() throws IOException {
        return make(0, 4);
    }

    private Path make(int directories, int bytes) throws IOException {
        views.deleteExpired();
        Path next = Files.createDirectory(views.next());
        Files.write(next.resolve("file"), new byte[bytes]);
        for (int i = 0; i < directories; i++) {
            Files.createDirectory(next.resolve("d" + i));
        }
        return views.makeCurrent(next);
    }

    private List<Path> present() throws IOException {
        views.deleteExpired();
        try (Stream<Path> all = Files.list(directory)) {
            return all.filter(each -> each.getFileName().toString().contains("view-"))
                    .toList();
        }
    }

    @Test
    void aViewThatCannotBecomeCurrentIsDeleted() throws Exception {
        Path first = make();
        Files.createDirectories(directory.resolve(".current/in the way"));

        assertThatThrownBy(this::make).isInstanceOf(IOException.class);

        assertThat(present()).containsExactly(first);
    }

    /** The node goes on linking files into a view that is being deleted, and reports a success. */
    @Test
    void aSecondCommandDeletesNoFileOfAViewThatIsBeingLinked() throws Exception {
        LinkedViews first = views;
        start();
        Path next = Files.createDirectory(first.next());
        Files.writeString(next.resolve("file"), "text");

        views.deleteExpired();

        assertThat(first.makeCurrent(next).resolve("file")).hasContent("text");
    }

    @Test
    void theUnfinishedViewOfAnEarlierCommandLosesItsNameBeforeItIsDeleted() throws Exception {
        Path left = Files.createDirectory(views.next());

        start();

        assertThat(left).doesNotExist();
        assertThat(present()).isEmpty();
    }

    @Test
    void aViewIsDeletedAnHourAfterTheNextOneWasMade() throws Exception {
        Path first = make();
        pass(Duration.ofHours(5));
        assertThat(present()).containsExactly(first);

        Path second = make();
        pass(Duration.ofMinutes(59));
        assertThat(present()).containsExactlyInAnyOrder(first, second);
        pass(Duration.ofMinutes(2));

        assertThat(present()).containsExactly(second);
        assertThat(views.current().toRealPath()).isEqualTo(second.toRealPath());
    }

    @Test
    void theTimeToKeepAViewBeginsWhenTheNextOneIsComplete() throws Exception {
        keep = Duration.ofSeconds(10);
        start();
        Path first = make();
        Path slow = Files.createDirectory(views.next());
        pass(Duration.ofMinutes(1));
        Path second = views.makeCurrent(slow);

        pass(Duration.ofSeconds(9));
        assertThat(present()).containsExactlyInAnyOrder(first, second);
        pass(Duration.ofSeconds(2));
        assertThat(present()).containsExactly(second);
    }

    /**
     * The budget is 160 inodes and 2.5 MiB. Each view uses an eighth of one of them, and the files change each minute.
     */
    @ParameterizedTest
    @CsvSource({"18, 1", "0, 320000"})
    void nearTheBudgetViewsAreMadeLessOftenButRegularly(int directories, int bytes) throws Exception {
        diskBytes = 25 << 20;
        start();
        List<Integer> minutes = new ArrayList<>();
        for (int minute = 0; minute < 180; minute++) {
            if (minute == 100) {
                start();
            }
            assertThat(present()).hasSizeLessThanOrEqualTo(10);
            if (views.delayMillis() == 0) {
                make(directories, bytes);
                minutes.add(minute);
            }
            pass(Duration.ofMinutes(1));
        }

        assertThat(minutes).startsWith(0, 1, 2, 3, 4);
        for (int i = 1; i < minutes.size(); i++) {
            assertThat(minutes.get(i) - minutes.get(i - 1)).isLessThanOrEqualTo(20);
        }
        assertThat(minutes.get(minutes.size() - 1)).isGreaterThan(160);
    }

    @Test
    void aViewThatIsLargerThanTheBudgetIsReplacedWhenTheOldOneHasExpired() throws Exception {
        diskBytes = 1 << 20;
        start();
        make(10, 1);
        assertThat(views.delayMillis()).isZero();
        make(10, 1);
        assertThat(views.delayMillis()).isEqualTo(keep.toMillis() + 1);

        pass(Duration.ofMillis(views.delayMillis()));
        assertThat(present()).hasSize(1);
        assertThat(views.delayMillis()).isZero();
    }

    @Test
    void filesThatTheNextViewSharesUseNoBudget() throws Exception {
        diskBytes = 25 << 20;
        start();
        Path first = make(0, 3 << 20);
        Path next = Files.createDirectory(views.next());
        Files.createLink(next.resolve("file"), first.resolve("file"));
        views.makeCurrent(next);

        assertThat(views.delayMillis()).isZero();
    }

    @Test
    void twoViewsOfTheSameMomentHaveDifferentNames() throws Exception {
        assertThat(make()).isNotEqualTo(make());
    }

    /** The wall clock was a year ahead when an earlier build made the second view, and was then corrected. */
    @Test
    void viewsOfAnEarlierBuildStayForAnHourAlthoughTheirClockHasJumped() throws Exception {
        Path before = Files.createDirectory(directory.resolve("view-1766578000000"));
        Path ahead = Files.createDirectory(directory.resolve("view-1798114000000"));
        Path current = Files.createDirectory(directory.resolve("view-1766578060000"));
        Files.createSymbolicLink(views.current(), current.getFileName());
        start();
        assertThat(present()).containsExactlyInAnyOrder(before, ahead, current);
        pass(Duration.ofHours(2));
        assertThat(present()).as("the node was down, so there is no new view").contains(current);

        start();
        Path next = make();
        assertThat(next.getFileName().toString()).isGreaterThan("view-1798114000000");
        pass(Duration.ofHours(2));

        assertThat(present()).containsExactly(next);
    }

    /** A job runs the command for ten minutes at a time, and nothing changes meanwhile. */
    @Test
    void timeAlsoPassesIfTheCommandIsStartedAgainAndAgain() throws Exception {
        for (int i = 0; i < 20; i++) {
            start();
            make();
            for (int minute = 0; minute < 10; minute++) {
                pass(Duration.ofMinutes(1));
                views.deleteExpired();
            }
        }
        assertThat(present()).hasSizeBetween(6, 8);
    }

    @Test
    void aViewThatSomebodyDeletedIsNoProblem() throws Exception {
        Path first = make();
        Files.delete(first.resolve("file"));
        Files.delete(first);

        assertThat(present()).isEmpty();
        Path second = make();
        assertThat(present()).containsExactly(second);
    }
}
