package io.filereplication.cli.change;

import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(
        name = "change",
        description = {
            "Puts and deletes files in one atomic change, for example to replace small files with a merged one.",
            "If a path to delete is not registered, the rest of the change is still made, and the exit code is 3.",
            "A change may have 10,000 files. In a list, blank lines are skipped, but quotes and spaces"
                    + " count as part of a name."
        })
public final class ChangeCommand extends ControlCommand {
    private static final String ABSENT = "absent";

    @Option(
            names = "--put",
            paramLabel = "SOURCE=PATH",
            description = "A file to copy, and its path in the cluster; can be repeated.")
    private List<String> puts = new ArrayList<>();

    @Option(names = "--rm", paramLabel = "PATH", description = "A path to delete; can be repeated.")
    private List<String> deletes = new ArrayList<>();

    @Option(
            names = "--put-from",
            paramLabel = "LIST",
            description =
                    "Works like --put for each SOURCE=PATH in the file LIST, separated by line breaks or by NUL; '-' is the standard input.")
    private @Nullable String putList;

    @Option(names = "--rm-from", paramLabel = "LIST", description = "Works like --rm for each path in the file LIST.")
    private @Nullable String deleteList;

    @Option(
            names = "--expect",
            paramLabel = "PATH=LOG_POSITION",
            description =
                    "Rejects the change unless PATH still has this log position. Give the field 'lsn' of 'fr stat --json', or '"
                            + ABSENT + "'.")
    private List<String> expected = new ArrayList<>();

    @Mixin
    private final AttributesOption attributes = new AttributesOption();

    @Mixin
    private final Commit commit = new Commit();

    private int inputs;

    public ChangeCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure, IOException {
        if (puts.isEmpty() && deletes.isEmpty() && putList == null && deleteList == null) {
            throw ExitCode.USAGE.because("There is nothing to change: give --put or --rm");
        }
        Map<String, String> all = attributes.all();
        if (!all.isEmpty() && puts.isEmpty() && putList == null) {
            throw ExitCode.USAGE.because("--attribute is for files that are put: add --put, or leave it out");
        }
        useInput(putList);
        useInput(deleteList);
        for (String put : puts) {
            put(put, all);
        }
        if (putList != null) {
            NameList.each(putList, streams, put -> put(put, all));
        }
        for (String path : deletes) {
            delete(path);
        }
        if (deleteList != null) {
            NameList.each(deleteList, streams, this::delete);
        }
        for (String each : expected) {
            int sign = each.lastIndexOf('=');
            requireNames(each, sign, "--expect");
            String version = each.substring(sign + 1);
            if (version.contains("/")) {
                throw ExitCode.USAGE.because(
                        "--expect is '" + each + "', which has no log position: add =LOG_POSITION or =" + ABSENT);
            }
            commit.expect(each.substring(0, sign), version.equals(ABSENT) ? "" : version);
        }
        return commit.run(this);
    }

    private void put(String put, Map<String, String> all) throws CommandFailure {
        int sign = afterSource(put);
        useInput(put.substring(0, sign));
        commit.add(ChangeStep.put(put.substring(0, sign), put.substring(sign + 1), all));
    }

    private void delete(String path) throws CommandFailure {
        commit.add(ChangeStep.delete(Paths.file(path)));
    }

    /** Rejects a second use of the standard input, which would be an empty list or replace a file by an empty one. */
    private void useInput(@Nullable String source) throws CommandFailure {
        if (ChangeStep.STANDARD_INPUT.equals(source) && inputs++ > 0) {
            throw ExitCode.USAGE.because("The standard input can be read only once: name a file for one '-'");
        }
    }

    /**
     * Returns the index of the '=' that follows the source file. Names such as {@code year=2026/part} contain further
     * ones.
     */
    private static int afterSource(String put) throws CommandFailure {
        int first = put.indexOf('=');
        requireNames(put, first, "--put");
        for (int sign = first; sign > 0; sign = put.indexOf('=', sign + 1)) {
            String source = put.substring(0, sign);
            if (source.equals(ChangeStep.STANDARD_INPUT)
                    || (Files.exists(Path.of(source)) && !Files.isDirectory(Path.of(source)))) {
                requireNames(put, sign, "--put");
                return sign;
            }
        }
        if (first != put.lastIndexOf('=')) {
            throw ExitCode.USAGE.because(
                    "--put is '" + put + "', and no part before a '=' is a file: name the source first");
        }
        return first;
    }

    private static void requireNames(String argument, int sign, String option) throws CommandFailure {
        if (sign <= 0 || sign == argument.length() - 1) {
            throw ExitCode.USAGE.because(option + " is '" + argument + "': it needs a name on each side of '='");
        }
    }
}
