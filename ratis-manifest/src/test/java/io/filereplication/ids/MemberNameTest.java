package io.filereplication.ids;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class MemberNameTest {
    @Test
    void aNewIdFitsOnlyItsOwnName() {
        String id = new MemberName("n3").newId(new Random(1)).toString();

        assertThat(id).isNotEqualTo("n3");
        assertThat(new MemberName("n3").fits(id)).isTrue();
        assertThat(new MemberName("n").fits(id)).isFalse();
    }

    @ParameterizedTest
    @CsvSource({
        // name, members, list, members with the name
        "n3, n2 n3, n2 n3, n3",
        "n3, n2 n3-k4xwz, n2 n3, n3-k4xwz",
        "n3, n3 n3-k4xwz, n3, n3",
        "n3, n3-spare n30 n3-k4xw, n3, ''",
        "web, web-bcdfg, web web-bcdfg, ''",
        "web, web-bcdfg-k4xwz, web web-bcdfg, ''",
        "n3-k4xwz, n3-k4xwz-7bqtd, n3-k4xwz, n3-k4xwz-7bqtd",
        "n3, n3-k4xwz-7bqtd, n3, n3-k4xwz-7bqtd"
    })
    void anExactIdWinsOverAGeneratedOne(String name, String members, String list, String expected) {
        assertThat(new MemberName(name).among(peers(members), peers(list))).isEqualTo(peers(expected));
    }

    private static List<RaftPeer> peers(String ids) {
        return Pattern.compile(" ")
                .splitAsStream(ids)
                .filter(id -> !id.isEmpty())
                .map(id -> RaftPeer.newBuilder().setId(id).build())
                .toList();
    }
}
