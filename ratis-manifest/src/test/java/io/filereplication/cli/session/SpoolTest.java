package io.filereplication.cli.session;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

public class SpoolTest {
    private static final List<Integer> ITEMS =
            new Random(1).ints(20_500, 0, 100_000).boxed().toList();
    private static final Spool.Codec<Integer> CODEC = new Spool.Codec<>() {
        @Override
        public void write(Integer item, DataOutput out) throws IOException {
            out.writeInt(item);
        }

        @Override
        public Integer read(DataInput in) throws IOException {
            return in.readInt();
        }

        @Override
        public long heapBytes(Integer item) {
            return 1;
        }
    };

    public static <T> List<T> all(Spool.Cursor<T> cursor) throws IOException {
        List<T> items = new ArrayList<>();
        for (T item = cursor.next(); item != null; item = cursor.next()) {
            items.add(item);
        }
        return items;
    }

    @Test
    void spilledItemsKeepTheirOrderAndCanBeReadTwice() throws IOException {
        try (Spool<Integer> spool = new Spool<>(CODEC, null, 6_000)) {
            for (int item : ITEMS) {
                spool.add(item);
            }

            assertThat(all(spool.read())).isEqualTo(ITEMS);
            assertThat(all(spool.read())).isEqualTo(ITEMS);
        }
    }

    @Test
    void spilledItemsAreSortedAndEqualOnesKeepTheirOrder() throws IOException {
        Comparator<Integer> order = Comparator.comparing(item -> item % 100);
        try (Spool<Integer> spool = new Spool<>(CODEC, order, 1_000)) {
            for (int item : ITEMS) {
                spool.add(item);
            }

            assertThat(all(spool.read())).isEqualTo(ITEMS.stream().sorted(order).toList());
        }
    }
}
