package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.Commands.Result;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto.CommandCase;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** File names stay as typed, and exit codes are reliable for scripts. */
@Tag("long")
class NamesAndExitCodesIT {
    private static final String N1 = "n1";
    /** The only running node of a group whose other members never start. */
    private static final String ALONE = "alone";

    private static final int FAILED = 1;
    private static final int REFUSED = 5;
    private static final int USAGE = 2;
    private static final int UNKNOWN = 6;
    private static final int NO_NODE = 7;

    @TempDir
    static Path home;

    private static Commands commands;
    private static Path file;
    private static Future<Result> putWithoutLeader;

    @BeforeAll
    static void start() throws Exception {
        commands = new Commands(home);
        file = commands.file("source", "some bytes");
        commands.startMembers(N1);
        startWithoutLeader(ALONE);
        commands.await("the nodes take commands", () -> isUp(N1) && isUp(ALONE));
        // This put takes half a minute. The other tests run meanwhile.
        putWithoutLeader = inBackground("put", file.toString(), "path", "--dir=" + commands.directory(ALONE));
        commands.on(N1, "put", file.toString(), "source").succeeds();
    }

    @AfterAll
    static void stop() throws Exception {
        commands.close();
    }

    private static void startWithoutLeader(String id) throws Exception {
        commands.start(
                id,
                "--peer",
                commands.peer(id),
                "--peer",
                commands.peer(id + "-absent"),
                "--peer",
                commands.peer(id + "-absent-too"));
    }

    private static boolean isUp(String id) throws Exception {
        return commands.on(id, "ls", "--local").code() == 0;
    }

    /** Each command gets a thread, because the common pool may have fewer threads than a test has commands. */
    private static Future<Result> inBackground(String... arguments) {
        FutureTask<Result> command = new FutureTask<>(() -> commands.run(arguments));
        new Thread(command, "command").start();
        return command;
    }

    /** Runs a command for n1 without a locale, like cron. */
    private static Result fromCron(String... arguments) throws Exception {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("--dir", commands.directory(N1).toString()));
        return commands.run(Map.of(), commands.command(all));
    }

    /** Runs a command for n1 in a shell script, which contains the command as {@code "$@"}. */
    private static Result throughShell(String script, String... arguments) throws Exception {
        List<String> all = new ArrayList<>(List.of("sh", "-c", script, "sh"));
        all.addAll(commands.command(List.of(arguments)));
        all.addAll(List.of("--dir", commands.directory(N1).toString()));
        return commands.run(Map.of("LC_ALL", "C.UTF-8"), all);
    }

    private static List<String> registered(String prefix) throws Exception {
        return commands.on(N1, "ls", prefix, "--json").succeeds().json().stream()
                .map(entry -> entry.get("path").getStringValue())
                .collect(Collectors.toList());
    }

    /**
     * Without a UTF-8 locale, Java replaces every non-ASCII byte with the same character, so two names could become
     * one.
     */
    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs a Java whose file names follow the locale")
    void withoutAUtf8LocaleNamesBeyondAsciiAreRefusedAndOthersWork() throws Exception {
        Path umlaut = commands.file("ä.txt", "some bytes");
        for (Result refused : List.of(
                fromCron("put", file.toString(), "cron/sensor-ä.parquet"),
                fromCron("put", umlaut.toString(), "cron/file"),
                fromCron("put", file.toString(), "cron/file", "--attribute", "owner=ä"),
                fromCron("rm", "cron/ä"))) {
            assertThat(refused.code()).as(refused.err()).isEqualTo(USAGE);
            assertThat(refused.err()).contains("ä", "export LC_ALL=C.UTF-8").hasLineCount(1);
        }

        fromCron("put", file.toString(), "cron/what?").succeeds();
        commands.on(N1, "put", umlaut.toString(), "cron/ä.txt").succeeds();

        assertThat(registered("cron/")).containsExactly("cron/what?", "cron/ä.txt");
        assertThat(fromCron("ls", "cron/", "--json").out()).contains("\"cron/ä.txt\"");
    }

    /** Service managers often set no locale. */
    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs a Java whose file names follow the locale")
    void aNodeWithoutAUtf8LocaleEndsWithTheExitCodeForSettings() throws Exception {
        Result refused = fromCron("node", "--id", "n9", "--peer", commands.peer("n9"));

        assertThat(refused.code()).as(refused.err()).isEqualTo(USAGE);
        assertThat(refused.err()).contains("LC_ALL=C.UTF-8").hasLineCount(1);
    }

    /** With a UTF-8 locale, Java replaces invalid bytes with U+FFFD. */
    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc")
    void aNameThatIsNotUtf8IsRefusedAndTheReplacementCharacterItselfIsNot() throws Exception {
        commands.on(N1, "put", file.toString(), "latin/\uFFFD").succeeds();

        Result removed = throughShell("exec \"$@\" \"$(printf 'latin/\\344')\"", "rm");

        assertThat(removed.code()).as(removed.err()).isEqualTo(USAGE);
        assertThat(removed.err()).contains("not valid UTF-8").hasLineCount(1);
        assertThat(registered("latin/")).containsExactly("latin/\uFFFD");
        commands.on(N1, "rm", "latin/\uFFFD").succeeds();
    }

    @Test
    void aNameThatBeginsWithAnAtSignIsAName() throws Exception {
        commands.file("@file", "other\narguments\n");

        commands.on(N1, "put", "@file", "@path").succeeds();

        assertThat(commands.on(N1, "get", "@path", "-").succeeds().out()).isEqualTo("other\narguments\n");
    }

    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs paths of 4,096 bytes")
    void theLongestNamesGoInAndOut() throws Exception {
        String name = "x".repeat(255);
        String longest = ("d".repeat(255) + "/").repeat(12).substring(0, 3072 - 250 - 1) + "/" + "y".repeat(250);
        Files.copy(file, home.resolve(name));

        for (String path : List.of(name, longest)) {
            commands.on(N1, "put", name, path).succeeds();
            Files.deleteIfExists(home.resolve(path.substring(path.lastIndexOf('/') + 1)));
            commands.on(N1, "get", path).succeeds();
            assertThat(home.resolve(path.substring(path.lastIndexOf('/') + 1))).hasContent("some bytes");
            Files.copy(file, home.resolve(name), java.nio.file.StandardCopyOption.REPLACE_EXISTING);
        }
        commands.run("secret", "generate", "k".repeat(255)).succeeds();
    }

    /** Writes to {@code /dev/full} fail as on a full disk. */
    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs /dev/full")
    void resultsThatCannotBeWrittenAreAFailureButAPutThatIsDoneIsDone() throws Exception {
        for (Result lost : List.of(
                throughShell("exec \"$@\" > /dev/full", "get", "source", "-"),
                throughShell("exec \"$@\" > /dev/full", "ls", "--json"))) {
            assertThat(lost.code()).as("%s", lost.command()).isEqualTo(FAILED);
            assertThat(lost.err()).contains("standard output").hasLineCount(1);
        }
        throughShell("exec \"$@\" > /dev/full", "put", file.toString(), "full/path")
                .succeeds();
        assertThat(registered("full/")).containsExactly("full/path");
    }

    @Test
    void aChangeMayHaveBeenMadeWhenTheNodeIsKilledBeforeItAnswers() throws Exception {
        String id = "killed";
        startWithoutLeader(id);
        commands.await("the node takes commands", () -> isUp(id));
        Path socket = home.resolve("relay");
        try (ControlRelay relay =
                new ControlRelay(socket, commands.directory(id).resolve("control.socket"))) {
            String viaRelay = "--socket=" + socket;
            List<Future<Result>> changes = List.of(
                    inBackground("put", file.toString(), "path", viaRelay),
                    inBackground("rm", "path", viaRelay),
                    inBackground("member", "add", commands.peer("other"), viaRelay));
            Future<Result> read = inBackground("get", "path", "-", "--wait", "60s", "--local", viaRelay);
            commands.await(
                    "the node has four requests",
                    () -> relay.delivered(CommandCase.CHANGE) == 2
                            && relay.delivered(CommandCase.ADD_MEMBER) == 1
                            && relay.delivered(CommandCase.GET) == 1);

            commands.kill(id);

            for (Future<Result> change : changes) {
                Result result = change.get(60, TimeUnit.SECONDS);
                assertThat(result.code()).as("%s", result).isEqualTo(UNKNOWN);
                assertThat(result.err()).contains("may have been made");
            }
            assertThat(read.get(60, TimeUnit.SECONDS).code()).isEqualTo(NO_NODE);
        }
    }

    @Test
    void aPutThatFindsNoOtherMemberSaysThatNothingWasDone() throws Exception {
        Result put = putWithoutLeader.get(120, TimeUnit.SECONDS);

        assertThat(put.code()).as(put.err()).isEqualTo(REFUSED);
        assertThat(put.err()).contains("needs 2 copies", "unreachable", "Nothing was registered");
    }
}
