package io.filereplication.cli.session;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import org.apache.ratis.thirdparty.com.google.protobuf.Int32Value;
import org.junit.jupiter.api.Test;

public class SpoolTest {
    private static final List<Integer> ITEMS =
            new Random(1).ints(20_500, 0, 100_000).boxed().toList();
    private static final Spool.Codec<Integer, Int32Value> CODEC =
            new Spool.Codec<>(Int32Value.parser(), Int32Value::of, Int32Value::getValue, item -> 1);

    public static <T> List<T> all(Spool.Cursor<T> cursor) throws IOException {
        List<T> items = new ArrayList<>();
        for (T item = cursor.next(); item != null; item = cursor.next()) {
            items.add(item);
        }
        return items;
    }

    /** Returns {@code items} after they were in the file of a spool. */
    public static <T> List<T> spilled(Spool.Codec<T, ?> codec, List<T> items) throws IOException {
        try (Spool<T> spool = new Spool<>(codec, (one, other) -> 0, 0)) {
            for (T item : items) {
                spool.add(item);
            }
            return all(spool.read());
        }
    }

    @Test
    void spilledItemsKeepTheirOrderAndCanBeReadTwice() throws IOException {
        try (Spool<Integer> spool = new Spool<>(CODEC, (one, other) -> 0, 6_000)) {
            for (int item : ITEMS) {
                spool.add(item);
            }

            assertThat(all(spool.read())).isEqualTo(ITEMS);
            assertThat(all(spool.read())).isEqualTo(ITEMS);
        }
    }

    @Test
    void spilledItemsAreSortedAndEqualOnesKeepTheirOrder() throws IOException {
        Comparator<Integer> order = Comparator.comparingInt(item -> item % 100);
        try (Spool<Integer> spool = new Spool<>(CODEC, order, 1_000)) {
            for (int item : ITEMS) {
                spool.add(item);
            }

            assertThat(all(spool.read())).isEqualTo(ITEMS.stream().sorted(order).toList());
        }
    }
}
