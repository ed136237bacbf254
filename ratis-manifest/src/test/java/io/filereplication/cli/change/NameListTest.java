package io.filereplication.cli.change;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.cli.console.Streams;
import io.filereplication.node.control.CommandFailure;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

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

    @ParameterizedTest
    @ValueSource(strings = {"\n", "\0"})
    void aListedPathLosesItsEscapesWithEitherSeparator(String separator) throws Exception {
        assertThat(names("a\\u202eb" + separator)).containsExactly("a\u202eb");
    }

    private static String warnings(String list) throws Exception {
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        InputStream in = new ByteArrayInputStream(list.getBytes(StandardCharsets.UTF_8));
        NameList.each(
                "-",
                new Streams(in, System.out, new PrintStream(err, true, StandardCharsets.UTF_8), false),
                name -> {});
        return err.toString(StandardCharsets.UTF_8);
    }

    @ParameterizedTest
    @ValueSource(strings = {"a ", " a", "a\t", "a\u00a0", "\"a b\"", "'a'", "\u201ca\u201d", "a=\"b\"", "a= b", "a =b"})
    void quotesAndSpacesAroundANameStayAndTheirLineIsNamed(String name) throws Exception {
        for (String end : List.of("\n", "\r\n", "\r")) {
            String list = "first" + end + end + name + end;

            assertThat(names(list)).containsExactly("first", name);
            assertThat(warnings(list)).hasLineCount(1).contains("line 3 of the standard input, <" + name + ">");
        }
    }

    @Test
    void ordinaryLinesAndListsWithNulGetNoWarning() throws Exception {
        assertThat(warnings("\uFEFFa b\nit's\nyear=2026/a=year=2026/b\n")).isEmpty();
        assertThat(warnings("\"a\"\0b \0")).isEmpty();
        assertThat(names("a\r\nb\0")).containsExactly("a\r\nb");
    }

    @ParameterizedTest
    @ValueSource(strings = {"   ", "\t", " \u00a0"})
    void aBlankLineIsSkippedButABlankNameBeforeNulIsNot(String blank) throws Exception {
        String list = blank + "\na=b\r\n" + blank + "\r\nc=d\n" + blank;

        assertThat(names(list)).containsExactly("a=b", "c=d");
        assertThat(warnings(list)).isEmpty();
        assertThat(names(blank + "\0")).containsExactly(blank);
    }

    @Test
    void theWarningsOfALongListEnd() throws Exception {
        assertThat(warnings("\"a\"\n".repeat(1_000))).hasLineCount(10).containsOnlyOnce("Further lines");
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
