package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.GroupId;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class StartPeriodTest {
    private int second;
    private final StartPeriod period = new StartPeriod(() -> TimeUnit.SECONDS.toNanos(second));

    @Test
    void endsWhenAllGroupsHaveStarted() {
        List<GroupId> groups = add(40);

        second = 10;
        groups.forEach(period::remove);

        assertThat(period.isActive()).isFalse();
    }

    @ParameterizedTest
    @CsvSource({"1, 2", "20, 40", "500, 120"})
    void endsAlthoughNoGroupStarts(int groups, int endSecond) {
        add(groups);

        assertEndsAt(endSecond);
    }

    @Test
    void groupsThatCannotStartDoNotInheritTheTimeOfTheOthers() {
        List<GroupId> groups = add(40);

        second = 10;
        groups.subList(3, 40).forEach(period::remove);

        assertEndsAt(16);
    }

    @Test
    void groupsThatAreAddedAfterTwoMinutesDoNotStartThePeriodAgain() {
        second = 120;
        period.remove(add(500).get(0));

        assertThat(period.isActive()).isFalse();
    }

    private List<GroupId> add(int count) {
        List<GroupId> groups =
                Stream.generate(UUID::randomUUID).map(GroupId::new).limit(count).toList();
        groups.forEach(period::add);
        return groups;
    }

    private void assertEndsAt(int endSecond) {
        second = endSecond - 1;
        assertThat(period.isActive()).isTrue();
        second = endSecond;
        assertThat(period.isActive()).isFalse();
    }
}
