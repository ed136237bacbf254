package io.filereplication.cli.read;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.view.ViewLoop;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Views are named and deleted by the time for which a directory was followed. The wall clock has no influence. */
class LinkedViewsTest {
    @TempDir
    Path directory;

    private Duration time = Duration.ofDays(3);
    private LinkedViews views;
    private ViewLoop<String> loop;

    @BeforeEach
    void start() throws IOException {
        views = new LinkedViews(directory, () -> time.toNanos());
        loop = new ViewLoop<>(views, Assertions::fail);
    }

    private void pass(Duration duration) {
        time = time.plus(duration);
    }

    /** Makes a view after a change. */
    private Path make() throws IOException {
        ViewLoop.Made<String> made = loop.pass((view, unless) -> {
            Files.writeString(Files.createDirectory(view).resolve("file"), "rows");
            return new ViewLoop.Made<>(view, "one file", 0);
        });
        return Objects.requireNonNull(made).directory();
    }

    private List<Path> present() throws IOException {
        loop.pass((view, unless) -> null);
        try (Stream<Path> all = Files.list(directory)) {
            return all.filter(each -> each.getFileName().toString().startsWith("view-"))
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
    void twoViewsOfTheSameMomentHaveDifferentNames() throws Exception {
        assertThat(make()).isNotEqualTo(make());
    }

    /** The wall clock was a year ahead when an earlier build made the second view, and was then corrected. */
    @Test
    void viewsOfAnEarlierBuildStayForAnHourAlthoughTheirClockHasJumped() throws Exception {
        Path before = Files.createDirectory(directory.resolve("view-1766578000000"));
        Path ahead = Files.createDirectory(directory.resolve("view-1798114000000"));
        Path current = Files.createDirectory(directory.resolve("view-1766578060000"));
        start();
        views.makeCurrent(current);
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
                loop.pass((view, unless) -> null);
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
