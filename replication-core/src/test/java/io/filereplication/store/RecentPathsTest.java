package io.filereplication.store;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/**
 * Tests the cache's races without threads: hooks in the backing map run the operations of a simulated second thread.
 */
final class RecentPathsTest {
    private static final FilePath PATH = FilePath.of("a");

    private Runnable afterGet = () -> {};
    private Runnable aroundPut = () -> {};

    @SuppressWarnings("serial")
    private final RecentPaths<Integer> paths = new RecentPaths<>(new ConcurrentHashMap<FilePath, Integer>() {
        @Override
        public Integer get(Object path) {
            Integer value = super.get(path);
            afterGet.run();
            return value;
        }

        @Override
        public Integer put(FilePath path, Integer value) {
            aroundPut.run();
            Integer before = super.put(path, value);
            aroundPut.run();
            return before;
        }
    });

    @Test
    void onlyTheFirstLookupSearchesTheMap() {
        AtomicInteger searches = new AtomicInteger();
        afterGet = searches::incrementAndGet;

        assertThat(paths.get(PATH)).isNull();
        assertThat(paths.get(PATH)).isNull();
        paths.set(PATH, 1);
        assertThat(paths.get(PATH)).isEqualTo(1);

        assertThat(searches).hasValue(1);
    }

    @Test
    void aLookupThatRacesWithAnUpdateDoesNotCacheTheOldValue() {
        afterGet = () -> paths.set(PATH, 1);

        assertThat(paths.get(PATH)).isNull();
        assertThat(paths.get(PATH)).isEqualTo(1);
    }

    @Test
    void aLookupDuringAnUpdateReturnsTheBackingMapsCurrentValue() {
        paths.set(PATH, 1);
        List<Integer> seen = new ArrayList<>();
        aroundPut = () -> seen.add(paths.get(PATH));

        paths.set(PATH, 2);

        assertThat(seen).containsExactly(1, 2);
    }

    @Test
    void pathsThatShareACacheSlotKeepTheirOwnValues() {
        Map<FilePath, Integer> model = new HashMap<>();
        Random random = new Random(1);
        for (int i = 0; i < 30_000; i++) {
            FilePath path = FilePath.of("d/" + random.nextInt(3_000));
            switch (random.nextInt(4)) {
                case 0 -> assertThat(paths.set(path, i)).isEqualTo(model.put(path, i));
                case 1 -> assertThat(paths.set(path, null)).isEqualTo(model.remove(path));
                default -> assertThat(paths.get(path)).isEqualTo(model.get(path));
            }
        }
    }
}
