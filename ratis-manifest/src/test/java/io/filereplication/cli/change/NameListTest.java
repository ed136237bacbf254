package io.filereplication.cli.change;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.cli.console.Streams;
import io.filereplication.node.control.CommandFailure;
import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class NameListTest {
    private static List<String> names(InputStream list) throws Exception {
        List<String> names = new ArrayList<>();
        NameList.each("-", new Streams(list, System.out, System.err, false), names::add);
        return names;
    }

    private static List<String> names(String list) throws Exception {
        return names(new ByteArrayInputStream(list.getBytes(StandardCharsets.UTF_8)));
    }

    @Test
    void linesKeepTheirOrder() throws Exception {
        assertThat(names("\uFEFFb\r\n\n ä \n\uFFFD")).containsExactly("b", " ä ", "\uFFFD");
        assertThat(names("")).isEmpty();
    }

    @Test
    void aLineBreakInAListWithNulDoesNotMakeTwoNames() throws Exception {
        assertThat(names("a\nb\0c\0")).containsExactly("a\nb", "c");
    }

    @Test
    void aLateNulIsRejected() {
        assertThatThrownBy(() -> names("name\n".repeat(20_000) + "a\0")).hasMessageContaining("one separator");
    }

    @Test
    void aNameThatIsNotUtf8IsRejected() {
        assertThatThrownBy(() -> names(new ByteArrayInputStream(new byte[] {'a', (byte) 0xe4, '\n'})))
                .hasMessageContaining("not valid UTF-8");
    }

    @Test
    void anEndlessLineIsRejected() {
        InputStream endless = new InputStream() {
            @Override
            public int read() {
                return 'x';
            }

            @Override
            public int read(byte[] target, int offset, int length) {
                target[offset] = 'x';
                return 1;
            }
        };

        assertThatThrownBy(() -> names(endless))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContaining("more than 8192 bytes");
    }
}
