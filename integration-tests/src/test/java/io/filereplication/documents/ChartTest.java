package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.gson.JsonElement;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.apache.ratis.thirdparty.com.google.gson.JsonParser;
import org.junit.jupiter.api.Test;

/** Checks the output of {@code src/benchmark/chart.py} without Python. If a test fails, run that script. */
final class ChartTest {
    private final Map<String, Double> report = new HashMap<>();
    private final List<Row> table;

    private record Row(String delay, String files, String ours, String ratis, String ratio) {
        /** The start of the names of this row's results. */
        String name() {
            String load = files.replace("iB, ", "_")
                    .replaceAll(" writers?", "w")
                    .replaceAll("on a |members write| ", "")
                    .toLowerCase(Locale.ROOT);
            return "ingest_3v_" + (delay.equals("none") ? "" : "far_") + load;
        }
    }

    ChartTest() throws IOException {
        JsonElement json = JsonParser.parseString(Documents.read("integration-tests/src/benchmark/ingest-links.json"));
        for (JsonElement element : json.getAsJsonObject().getAsJsonArray("results")) {
            JsonObject result = element.getAsJsonObject();
            report.put(result.get("name").getAsString(), result.get("value").getAsDouble());
        }
        table = Documents.section("docs/internals/benchmarks.md", "steady-writing")
                .lines()
                .filter(line -> line.startsWith("|"))
                .skip(2)
                .map(line -> line.split(" *\\| *", -1))
                .map(cells -> new Row(cells[1], cells[2], cells[3], cells[4], cells[5]))
                .toList();
    }

    @Test
    void theTableHasTheFiguresOfTheReport() {
        assertThat(table).isNotEmpty().allSatisfy(row -> {
            assertThat(row.ours()).isEqualTo(expectedCell(row.name() + "_file", row.ours()));
            assertThat(row.ratis()).isEqualTo(expectedCell(row.name() + "_ratis", row.ratis()));
            String ratio = row.name() + "_vs_ratis";
            assertThat(row.ratio().replaceAll(" .*", ""))
                    .isEqualTo(report.containsKey(ratio) ? rounded(ratio, 1, 2) : "");
        });
    }

    @Test
    void theChartHasTheRowsOfTheTable() throws IOException {
        Stream<String> chart = Pattern.compile("(?:text-anchor=\"end\"|class=\"figure\")>([^<]*)<")
                .matcher(Documents.read("docs/steady-writing.svg"))
                .results()
                .map(text -> text.group(1));

        assertThat(chart)
                .containsExactlyElementsOf(table.stream()
                        .flatMap(row -> Stream.of(row.files(), row.ours(), row.ratis()))
                        .map(cell -> cell.replaceAll(" of the link| round trips", ""))
                        .toList());
    }

    /** The report's figure for one side of a row, in the unit of {@code cell}. */
    private String expectedCell(String side, String cell) {
        if (report.containsKey(side + "_failed")) {
            return "failed";
        }
        return cell.contains("%")
                ? rounded(side + "_share", 100, 0) + " % of the link"
                : rounded(side + "_round_trips", 1, 1) + " round trips";
    }

    /** Rounds as Python does. */
    private String rounded(String name, int factor, int decimals) {
        double value = factor * Objects.requireNonNull(report.get(name), name);
        return new BigDecimal(value).setScale(decimals, RoundingMode.HALF_EVEN).toString();
    }
}
