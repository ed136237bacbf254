package io.filereplication.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cli.console.Streams;
import io.filereplication.log.Hints;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/**
 * A program that embeds the library has no {@code fr}, so the library's messages name none of its commands and options.
 * The messages of {@code fr} name each command in full.
 */
class LibraryMessagesTest {
    private static final Path MANIFEST = Path.of("src", "main", "java", "io", "filereplication");
    private static final Path CORE = Path.of("..", "replication-core").resolve(MANIFEST);
    /** Comments and characters are tokens too, so that a quote in them begins no string. */
    private static final Pattern TOKEN =
            Pattern.compile("(?s)//[^\\n]*+|/\\*.*?\\*/|'\\\\?.'|\"\"\".*?\"\"\"|\"(?:[^\"\\\\]++|\\\\.)*+\"");

    private static final CommandLine FR =
            Main.commandLine(new Streams(InputStream.nullInputStream(), System.out, System.err, false));
    private static final Pattern OF_FR = commandsAndOptions();

    private static Pattern commandsAndOptions() {
        List<String> patterns = new ArrayList<>(List.of("\\bfr [a-z]"));
        collect("", FR, patterns);
        return Pattern.compile(String.join("|", patterns));
    }

    /** Most commands are ordinary words, so they count only in quotes. */
    private static void collect(String prefix, CommandLine command, List<String> patterns) {
        command.getCommandSpec().optionsMap().keySet().stream()
                .filter(option -> option.startsWith("--"))
                .forEach(option -> patterns.add(option + "(?![\\w-])"));
        command.getSubcommands().forEach((name, subcommand) -> {
            patterns.add(prefix.isEmpty() ? "['`]" + name + "['` ]" : "\\b" + prefix + name + "\\b");
            collect(name + " ", subcommand, patterns);
        });
    }

    private static List<String> offendingStrings(String source, Pattern offence) {
        return TOKEN.matcher(source.replaceAll("\"\\s+\\+ \"", ""))
                .results()
                .map(MatchResult::group)
                .filter(token ->
                        token.startsWith("\"") && offence.matcher(token).find())
                .toList();
    }

    private static List<String> offendingStrings(List<Path> sources, Pattern offence) throws IOException {
        assertThat(sources).hasSizeGreaterThan(100);
        List<String> found = new ArrayList<>();
        for (Path source : sources) {
            offendingStrings(Files.readString(source), offence)
                    .forEach(text -> found.add(source.getFileName() + ": " + text));
        }
        return found;
    }

    /** An operator who reads 'rm' may use the shell's command. */
    @Test
    void eachQuotedCommandBeginsWithFr() throws IOException {
        Pattern withoutFr =
                Pattern.compile("'(" + String.join("|", FR.getSubcommands().keySet()) + ")[' ]");
        try (Stream<Path> files = Files.walk(MANIFEST)) {
            List<Path> sources =
                    files.filter(file -> file.toString().endsWith(".java")).toList();

            assertThat(offendingStrings(sources, withoutFr)).isEmpty();
        }
    }

    /** A path with a space would become two arguments. */
    @Test
    void noAdvisedCommandHasAnUnquotedPath() throws IOException {
        Pattern beforeValue = Pattern.compile("'(chmod|chown|openssl|fr secret) [^']*( \"$|\\{})");
        try (Stream<Path> core = Files.walk(CORE);
                Stream<Path> manifest = Files.walk(MANIFEST)) {
            List<Path> sources = Stream.concat(core, manifest)
                    .filter(file -> file.toString().endsWith(".java"))
                    .toList();

            assertThat(offendingStrings(sources, beforeValue))
                    .as("Use Hints.command")
                    .isEmpty();
        }
    }

    private static List<Path> sourcesOfLibrary() throws IOException {
        try (Stream<Path> core = Files.walk(CORE);
                Stream<Path> manifest = Files.walk(MANIFEST)) {
            return Stream.concat(core, manifest)
                    .filter(file -> file.toString().endsWith(".java"))
                    .filter(file ->
                            !file.startsWith(MANIFEST.resolve("cli")) && !file.startsWith(MANIFEST.resolve("node")))
                    // These two describe the keys of fr node, and translate its options into those keys.
                    .filter(file -> !file.endsWith("config/NodeKeys.java") && !file.endsWith("plugin/NodeServer.java"))
                    .toList();
        }
    }

    @Test
    void noStringOfTheLibraryNamesACommandOrAnOption() throws IOException {
        assertThat(offendingStrings(sourcesOfLibrary(), OF_FR))
                // Programs show raftProblem() to operators as it is, so it names both the command and the method.
                .filteredOn(text -> !text.contains("('fr status', or members().nodes)"))
                .as("Name the way out in the terms of the API in Hints, and add the command to Advice")
                .isEmpty();
    }

    /** A copy can be reworded, and then Advice no longer finds it. */
    @Test
    void noMessageHasACopyOfAHint() throws Exception {
        List<String> hints = new ArrayList<>();
        for (Field hint : Hints.class.getFields()) {
            hints.add(Pattern.quote((String) hint.get(null)));
        }

        assertThat(offendingStrings(sourcesOfLibrary(), Pattern.compile(String.join("|", hints))))
                .hasSameSizeAs(hints)
                .allMatch(text -> text.startsWith("Hints.java: "));
    }

    @ParameterizedTest
    @ValueSource(strings = {"see 'status'", "run fr ls", "start it with --join", "use member\"\n + \" add"})
    void findsACommandInAStringButNotInAComment(String text) {
        assertThat(offendingStrings("fail('\"', \"" + text + "\");", OF_FR)).hasSize(1);
        assertThat(offendingStrings("/* \"" + text + "\" */", OF_FR)).isEmpty();
    }
}
