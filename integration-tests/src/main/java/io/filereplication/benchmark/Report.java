package io.filereplication.benchmark;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.ToDoubleFunction;

/**
 * The results of one benchmark, as a table for people, which grows with each result, and a file for programs. Not
 * thread-safe.
 */
final class Report {
    private final String benchmark;
    private final Instant date;
    private final BenchmarkMachine machine;
    private final List<Result> results = new ArrayList<>();
    private final List<String> descriptions = new ArrayList<>();
    private final PrintStream table;
    private double foreignCpu;

    /** Prints the head of the table. */
    Report(String benchmark, Instant date, BenchmarkMachine machine, PrintStream table) {
        this.benchmark = benchmark;
        this.date = date.truncatedTo(ChronoUnit.SECONDS);
        this.machine = machine;
        this.table = table;
        table.printf(Locale.ROOT, "%n%s, %s, %s%n", benchmark, this.date, machine);
        table.printf(
                Locale.ROOT, "%-50s %14s %14s %14s %5s  %-7s %s%n", "", "median", "min", "max", "runs", "unit", "goal");
    }

    /** Adds a line about the setup, such as a version. */
    void describe(String line) {
        descriptions.add(line);
        table.println(line);
    }

    void add(Result result) {
        results.add(result);
        table.printf(
                Locale.ROOT,
                "%-50s %14s %14s %14s %5d  %-7s %s%n",
                result.name(),
                number(result.value()),
                number(result.min()),
                number(result.max()),
                result.runs(),
                result.unit(),
                result.goal());
    }

    /** Adds a result, and records how noisy the machine was during its runs. */
    void add(Result result, Runs<?> runs) {
        add(result);
        note(runs);
    }

    /** Adds a result from the runs that have this number. Adds nothing if no run has it. */
    <T> void addMeasured(String name, String unit, String goal, Runs<T> runs, ToDoubleFunction<T> figure) {
        List<Double> values =
                runs.each(figure).stream().filter(Double::isFinite).toList();
        if (!values.isEmpty()) {
            add(Result.of(name, unit, goal, values), runs);
        }
    }

    /** Adds a result that has no goal. */
    <T> void addMeasured(String name, String unit, Runs<T> runs, ToDoubleFunction<T> figure) {
        addMeasured(name, unit, "", runs, figure);
    }

    /** Records how noisy the machine was during these runs. */
    void note(Runs<?> runs) {
        foreignCpu = Math.max(foreignCpu, runs.foreignCpu());
    }

    /** Prints the last line of the table. */
    void end() {
        table.printf(Locale.ROOT, "foreign CPU: %.1f %%%s%n", 100 * foreignCpu, verdict());
    }

    private String verdict() {
        return foreignCpu > Runs.QUIET ? "; no quieter run was to be had, so these figures are no verdict" : "";
    }

    /** Writes the file for programs into {@code directory}. Replaces an older one. */
    Path write(Path directory) throws IOException {
        Files.createDirectories(directory);
        return Files.writeString(directory.resolve(benchmark + ".json"), json());
    }

    private String json() {
        StringBuilder json = new StringBuilder("{\n")
                .append("  \"benchmark\": ")
                .append(quoted(benchmark))
                .append(",\n  \"date\": ")
                .append(quoted(date.toString()))
                .append(",\n  \"machine\": {\"cpus\": ")
                .append(machine.cpus())
                .append(", \"model\": ")
                .append(quoted(machine.model()))
                .append(", \"memory\": ")
                .append(machine.memoryBytes())
                .append(", \"jdk\": ")
                .append(quoted(machine.jdk()))
                .append("},\n  \"foreign_cpu\": ")
                .append(number(foreignCpu))
                .append(",\n  \"setup\": ")
                .append(descriptions.stream().map(Report::quoted).toList())
                .append(",\n  \"results\": [");
        String separator = "\n";
        for (Result result : results) {
            json.append(separator)
                    .append("    {\"name\": ")
                    .append(quoted(result.name()))
                    .append(", \"value\": ")
                    .append(number(result.value()))
                    .append(", \"unit\": ")
                    .append(quoted(result.unit()))
                    .append(", \"min\": ")
                    .append(number(result.min()))
                    .append(", \"max\": ")
                    .append(number(result.max()))
                    .append(", \"runs\": ")
                    .append(result.runs())
                    .append(", \"goal\": ")
                    .append(quoted(result.goal()))
                    .append('}');
            separator = ",\n";
        }
        return json.append("\n  ]\n}\n").toString();
    }

    private static String number(double value) {
        return String.format(Locale.ROOT, Math.abs(value) < 1_000 ? "%.3f" : "%.0f", value);
    }

    private static String quoted(String text) {
        StringBuilder quoted = new StringBuilder("\"");
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c == '"' || c == '\\') {
                quoted.append('\\').append(c);
            } else if (c < ' ') {
                quoted.append(' ');
            } else {
                quoted.append(c);
            }
        }
        return quoted.append('"').toString();
    }
}
