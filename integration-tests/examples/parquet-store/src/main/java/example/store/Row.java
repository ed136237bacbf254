package example.store;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalTime;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * One line of a batch, such as {@code 2026-03-01 14:05:09,temperature,21.5}. An empty series or value is null.
 *
 * <p>DuckDB's CSV reader is too lenient for this: it reads {@code 01/02/03} as a day of the year 1, so retention would
 * delete the acknowledged row.
 */
record Row(Instant time, String series, Double value) {
    private static final String FIELD = "\\h*+(\"(?:[^\"]++|\"\")*+\"|(?!\")[^,]*+)\\h*+";
    private static final Pattern LINE = Pattern.compile(FIELD + "," + FIELD + "," + FIELD);
    private static final Pattern HEADER = Pattern.compile("(?i)\\W*time\\W+series\\W+value\\W*");
    private static final Pattern BLANK = Pattern.compile("[\\h,]*");
    private static final Pattern TIME = Pattern.compile(
            "(\\d{4})[-/](\\d\\d?)[-/](\\d\\d?)(?:[T ](\\d\\d?)(:[\\d:.]+) ?(Z|UTC|GMT|[+-][\\d:]+)?)?");
    private static final Pattern NUMBER = Pattern.compile("[+-]?(\\d++\\.?\\d*+|\\.\\d++)([eE][+-]?\\d++)?");
    private static final int MAX_QUOTED_CHARS = 100;

    /** Throws an IllegalArgumentException that names the first invalid line. */
    static List<Row> parseAll(byte[] csv) {
        List<Row> rows = new ArrayList<>();
        Iterator<String> lines = new String(csv, UTF_8).lines().iterator();
        for (int number = 1; lines.hasNext(); number++) {
            String line = lines.next().replace("\uFEFF", ""); // spreadsheets write a byte order mark
            try {
                if (!BLANK.matcher(line).matches() && !HEADER.matcher(line).matches()) {
                    rows.add(parse(line));
                }
            } catch (IllegalArgumentException e) {
                String start = line.substring(0, Math.min(line.length(), MAX_QUOTED_CHARS));
                throw new IllegalArgumentException("Line %d (%s): %s".formatted(number, start, e.getMessage()), e);
            }
        }
        return rows;
    }

    private static Row parse(String line) {
        if (line.contains("\uFFFD") || line.contains("\0")) {
            throw new IllegalArgumentException("Save the rows as UTF-8");
        }
        Matcher fields = LINE.matcher(line);
        if (!fields.matches()) {
            throw new IllegalArgumentException("Write a time, a series and a value, separated by two commas");
        }
        String series = unquote(fields.group(2));
        return new Row(
                parseTime(unquote(fields.group(1))),
                series.isEmpty() ? null : series,
                parseValue(unquote(fields.group(3)).strip()));
    }

    private static String unquote(String field) {
        return field.startsWith("\"") ? field.substring(1, field.length() - 1).replace("\"\"", "\"") : field.strip();
    }

    private static Instant parseTime(String text) {
        String advice = "Write the time as 2026-03-01 14:05:09 in UTC, or add an offset such as +01:00";
        Matcher time = TIME.matcher(text.strip());
        if (!time.matches()) {
            throw new IllegalArgumentException(advice);
        }
        try {
            String hour = Objects.requireNonNullElse(time.group(4), "0");
            String minutes = Objects.requireNonNullElse(time.group(5), ":00");
            return LocalDate.of(
                            Integer.parseInt(time.group(1)),
                            Integer.parseInt(time.group(2)),
                            Integer.parseInt(time.group(3)))
                    .atTime(LocalTime.parse("0".repeat(2 - hour.length()) + hour + minutes))
                    .atZone(ZoneId.of(Objects.requireNonNullElse(time.group(6), "UTC")))
                    .toInstant();
        } catch (DateTimeException e) {
            throw new IllegalArgumentException(e.getMessage() + ". " + advice, e);
        }
    }

    private static Double parseValue(String text) {
        return switch (text.toLowerCase(Locale.ROOT)) {
            case "" -> null;
            case "nan" -> Double.NaN;
            case "inf", "+inf", "infinity" -> Double.POSITIVE_INFINITY;
            case "-inf", "-infinity" -> Double.NEGATIVE_INFINITY;
            default -> {
                if (!NUMBER.matcher(text).matches() || Double.valueOf(text).isInfinite()) {
                    throw new IllegalArgumentException("Write the value as a number such as -1234.5, or omit it");
                }
                yield Double.valueOf(text);
            }
        };
    }
}
