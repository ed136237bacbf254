package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Map;
import java.util.Random;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class PackedAttributesTest {
    @Test
    void theMapBehavesLikeTheTreeThatWasPacked() {
        String[] pieces = {"f", "ff", "00", "F", "-", "\0", "\u00ff", "\ud83d\ude00"};
        Random random = new Random(1);
        Supplier<String> text = () -> random.ints(random.nextInt(6), 0, pieces.length)
                .mapToObj(i -> pieces[i])
                .collect(Collectors.joining());
        for (int i = 0; i < 500; i++) {
            SortedMap<String, String> tree = new TreeMap<>(Map.of("long", "f".repeat(Attributes.MAX_VALUE_BYTES)));
            random.ints(random.nextInt(5)).forEach(_ -> tree.put("k" + text.get(), text.get()));

            Attributes attributes = Attributes.unpack(Attributes.of(tree).packed());

            assertThat(attributes).isEqualTo(new Attributes(tree)).isNotEqualTo(Attributes.NONE);
            assertThat(attributes.asMap())
                    .isEqualTo(tree)
                    .hasSameHashCodeAs(tree)
                    .hasToString(tree.toString());
            assertThat(attributes.asMap().headMap("l")).isEqualTo(tree.headMap("l"));
        }
    }

    @Test
    void theMapCannotBeChanged() {
        Map<String, String> map = Attributes.of(Map.of("a", "b")).asMap();

        assertThatThrownBy(() -> map.put("c", "d")).isInstanceOf(UnsupportedOperationException.class);
        assertThatThrownBy(() -> map.remove("a")).isInstanceOf(UnsupportedOperationException.class);
    }

    /** With the array's header, these are 80 of the 400 bytes of heap that an S3 object may take. */
    @Test
    void anMd5AndAContentTypeTakeAtMost64Bytes() {
        Attributes object = Attributes.of(
                Map.of("s3.etag", "9e107d9d372bb6826bd81d3542a419d6", "content-type", "application/octet-stream"));

        assertThat(object.packed()).hasSizeLessThanOrEqualTo(64);
    }
}
