package io.filereplication.cli.console;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Formats a table. Columns are as wide as their content, and the last one is not padded. Control characters in cells
 * are replaced, so that they cannot control the terminal.
 */
public final class Table {
    private final List<List<String>> rows = new ArrayList<>();
    private final Map<Integer, Integer> widths = new HashMap<>();

    public Table row(String... cells) {
        rows.add(Stream.of(cells).map(Paths::printable).toList());
        for (int i = 0; i < cells.length - 1; i++) {
            widths.merge(i, cells[i].length(), Math::max);
        }
        return this;
    }

    public List<String> lines() {
        return rows.stream().map(this::line).toList();
    }

    private String line(List<String> row) {
        StringBuilder line = new StringBuilder();
        for (int i = 0; i < row.size() - 1; i++) {
            line.append(row.get(i))
                    .append(" ".repeat(widths.getOrDefault(i, 0) - row.get(i).length() + 2));
        }
        return line.append(row.get(row.size() - 1)).toString().stripTrailing();
    }
}
