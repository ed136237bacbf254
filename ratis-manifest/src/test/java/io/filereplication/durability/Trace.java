package io.filereplication.durability;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.util.SizeInBytes;

/**
 * The directory of one scenario of {@link DurabilityTest}, and the system calls that change or sync its files:
 *
 * <pre>
 *   trace.of(() -> Identity.forget(log)).is("""
 *           delete node-id
 *           fsync .
 *           """);
 * </pre>
 *
 * <p>The calls are {@code create}, {@code write}, {@code truncate}, {@code mkdir}, {@code link}, {@code rename},
 * {@code delete}, {@code fsync} and {@code fdatasync}. Works only in a process that has preloaded {@code trace.c}.
 */
public final class Trace {
    private static final Queue<Call> RECORDED = new ConcurrentLinkedQueue<>();

    private final Path directory;
    private final Set<String> checkedPlaces = new TreeSet<>();

    private record Call(String name, List<Path> paths, Thread thread, List<StackTraceElement> stack) {}

    /** The code whose calls are recorded. */
    public interface Action {
        void run() throws Exception;
    }

    Trace(Path directory) {
        this.directory = directory;
    }

    /** Starts to record the calls below {@code root}. */
    static native void attach(String root);

    /** Called by {@code trace.c}. {@code other} is empty unless the call has two paths. */
    static void record(String name, String path, String other) {
        List<Path> paths = Stream.of(path, other)
                .filter(each -> !each.isEmpty())
                .map(each -> Path.of(each).normalize())
                .toList();
        Thread thread = Thread.currentThread();
        RECORDED.add(new Call(name, paths, thread, List.of(thread.getStackTrace())));
    }

    static String place(String className, int line) {
        return className + ":" + line;
    }

    /** Each line of code that was on the stack of a sync that this scenario has expected. */
    Set<String> checkedPlaces() {
        return checkedPlaces;
    }

    public Path directory() {
        return directory;
    }

    /** Writes a file of the scenario, and creates its directories. */
    public Path write(String name, String content) throws IOException {
        Path file = directory.resolve(name);
        Files.createDirectories(file.resolveSibling(""));
        return Files.writeString(file, content);
    }

    /** Opens the scenario's directory as a Raft directory. */
    public RaftStorage openRaftStorage() throws IOException {
        RaftStorage storage = RaftStorage.newBuilder()
                .setDirectory(directory.toFile())
                .setOption(RaftStorage.StartupOption.RECOVER)
                .setStorageFreeSpaceMin(SizeInBytes.ZERO)
                .build();
        storage.initialize();
        return storage;
    }

    /** Records a step that depends on a sync and changes no file, such as a request. */
    public void note(String step) {
        record(step, "", "");
    }

    /** Returns the calls of this thread until {@code action} returns. */
    public Calls of(Action action) throws Exception {
        return ofAllThreads(action).filter(call -> call.thread().equals(Thread.currentThread()));
    }

    /** Returns the calls of all threads until {@code action} returns. */
    public Calls ofAllThreads(Action action) throws Exception {
        RECORDED.clear();
        action.run();
        return new Calls(List.copyOf(RECORDED));
    }

    /** Calls in the order in which they have returned. */
    public final class Calls {
        private final List<Call> calls;

        private Calls(List<Call> calls) {
            this.calls = calls;
        }

        private Calls filter(Predicate<Call> isWanted) {
            return new Calls(calls.stream().filter(isWanted).toList());
        }

        /** Selects the calls with a method on the stack that matches {@code regex}, such as {@code GroupTable.mark}. */
        public Calls madeBy(String regex) {
            Pattern method = Pattern.compile(".*\\.(" + regex + ")");
            return filter(call -> call.stack().stream()
                    .map(frame -> frame.getClassName() + "." + frame.getMethodName())
                    .anyMatch(method.asMatchPredicate()));
        }

        /** Selects the calls on {@code parent} and on the files below it. */
        public Calls in(Path parent) {
            return filter(call -> call.paths().stream().anyMatch(path -> path.startsWith(parent)));
        }

        /** Selects the calls whose line contains {@code regex}. */
        public Calls containing(String regex) {
            return filter(call -> Pattern.compile(regex).matcher(lineOf(call)).find());
        }

        /**
         * Asserts that these are all calls, in this order. Consecutive writes to a file count as one. {@code <uuid>}
         * stands for any UUID, and {@code *} for any part of a name. Calls that are joined by {@code &} may come in any
         * order.
         */
        public void is(String expected) {
            List<String> actual = new ArrayList<>();
            for (Call call : calls) {
                String line = lineOf(call);
                if (!call.name().equals("write") || actual.isEmpty() || !line.equals(actual.get(actual.size() - 1))) {
                    actual.add(line);
                }
            }
            List<String> wanted = expected.lines().toList();
            assertThat(String.join("\n", inTermsOf(wanted, actual))).isEqualTo(String.join("\n", wanted));
            calls.stream()
                    .filter(call -> call.name().endsWith("sync"))
                    .flatMap(call -> call.stack().stream())
                    .forEach(frame -> checkedPlaces.add(place(frame.getClassName(), frame.getLineNumber())));
        }
    }

    private String lineOf(Call call) {
        return call.paths().stream()
                .map(path -> path.equals(directory) ? " ." : " " + directory.relativize(path))
                .collect(Collectors.joining("", call.name(), ""))
                .replaceAll("\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12}", "<uuid>");
    }

    /** Replaces the actual lines by the expected ones up to the first difference. */
    private static List<String> inTermsOf(List<String> expected, List<String> actual) {
        List<String> result = new ArrayList<>();
        int next = 0;
        for (String line : expected) {
            List<String> patterns = List.of(line.split(" & ", -1));
            List<String> group = actual.subList(next, Math.min(next + patterns.size(), actual.size()));
            if (!patterns.stream().allMatch(pattern -> group.stream().anyMatch(matching(pattern)))) {
                break;
            }
            result.add(line);
            next += group.size();
        }
        result.addAll(actual.subList(next, actual.size()));
        return result;
    }

    private static Predicate<String> matching(String pattern) {
        String regex =
                Arrays.stream(pattern.split("\\*", -1)).map(Pattern::quote).collect(Collectors.joining("[^/ ]*"));
        return Pattern.compile(regex).asMatchPredicate();
    }
}
