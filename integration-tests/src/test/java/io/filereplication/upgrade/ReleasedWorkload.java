package io.filereplication.upgrade;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.OpenFile;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.Channels;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * The calls that an application of {@link MixedApplicationIT} repeats until it is stopped. That test compiles this
 * source against a released jar, so it may use only that release's API.
 *
 * <p>Each success appends a line to the file {@value #REPORT} in the server's directory. The first word is its kind:
 *
 * <pre>
 *   put PATH BYTES     the path must have this much of {@link #content} from now on;
 *                      stream, replace, move and further say the same
 *   delete PATH        the path must not exist
 *   count VALUE        the result of an increment
 *   read, view, event  the server has read its own put while it was ready, has leased a view, has had a callback
 * </pre>
 */
final class ReleasedWorkload implements FileEvents {
    static final String REPORT = "report";

    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final int SMALL_BYTES = 100;
    /** Large enough to be forwarded and relayed, in more than one request. */
    private static final int LARGE_BYTES = 10_000_000;

    private final Path directory;

    /** From now on, an uncaught exception ends the process. */
    ReleasedWorkload(Path directory) {
        this.directory = directory;
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> halt(error));
    }

    @Override
    public void onSwitched(List<FileEntry> published, List<FileEntry> removed) {
        report("event");
    }

    /** Starts the writers and the readers. SIGTERM closes {@code server} while they continue. */
    void start(FileReplication files, BooleanSupplier isReady, AutoCloseable server) throws Exception {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            try {
                server.close();
            } catch (Exception e) {
                halt(e);
            }
        }));
        FollowedViews views = files.follow("put/", directory.resolve("views"));
        repeat(2, () -> present("put", put(files, newPath("put"), SMALL_BYTES)));
        repeat(8, () -> present("stream", put(files, newPath("stream"), LARGE_BYTES)));
        repeat(2, () -> {
            FilePath path = put(files, newPath("delete"), SMALL_BYTES).path();
            files.delete(path);
            return "delete " + path;
        });
        repeat(4, () -> {
            FilePath path = put(files, newPath("replace"), SMALL_BYTES).path();
            return present("replace", put(files, path, SMALL_BYTES + 1));
        });
        repeat(4, () -> {
            FilePath from = newPath("draft");
            FilePath to = newPath("move");
            FileEntry draft = files.put(from, source(to, SMALL_BYTES), Attributes.NONE);
            try (FileChange change = files.change()) {
                change.move(draft, to).commit();
            }
            report("delete " + from);
            return "move " + to + " " + SMALL_BYTES;
        });
        repeat(4, () -> {
            FilePath path = put(files, newPath("read"), SMALL_BYTES).path();
            files.awaitCurrent().get();
            try (OpenFile open = files.open(files.awaitLocal(path, TIMEOUT).get())) {
                return open.sizeBytes() == SMALL_BYTES && isReady.getAsBoolean() ? "read" : "behind";
            }
        });
        repeat(4, () -> {
            try (FollowedViews.Lease lease = views.acquire(TIMEOUT)) {
                return Files.isDirectory(lease.directory().resolve("put")) ? "view" : "behind";
            }
        });
    }

    /** Starts a writer for a further group, whose storage root is {@code root} below the server's directory. */
    void startFurther(Callable<FileReplication> files, String root) {
        repeat(4, () -> {
            FilePath path = put(files.call(), newPath("further"), SMALL_BYTES).path();
            return "further ../" + root + path + " " + SMALL_BYTES;
        });
    }

    /**
     * The pause leaves processor time to a server that starts. A call may fail while a server stops, but an error ends
     * the process.
     */
    void repeat(int pauseSeconds, Callable<String> call) {
        ScheduledExecutorService thread = Executors.newSingleThreadScheduledExecutor();
        Runnable attempt = () -> {
            try {
                report(call.call());
            } catch (Exception e) {
                report("failure " + e.toString().replace('\n', ' '));
            } catch (Error e) {
                halt(e);
            }
        };
        var _ = thread.scheduleWithFixedDelay(attempt, 0, pauseSeconds, TimeUnit.SECONDS);
    }

    private static FilePath newPath(String kind) {
        return FilePath.of(kind + "/" + UUID.randomUUID());
    }

    private static FileEntry put(FileReplication files, FilePath path, int bytes) throws Exception {
        return files.put(path, source(path, bytes), Attributes.NONE);
    }

    private static ReadableByteChannel source(FilePath path, int bytes) {
        return Channels.newChannel(new ByteArrayInputStream(content(path.toString(), bytes)));
    }

    static byte[] content(String path, int bytes) {
        byte[] content = new byte[bytes];
        new SplittableRandom(Path.of(path).getFileName().toString().hashCode()).nextBytes(content);
        return content;
    }

    private static String present(String kind, FileEntry entry) {
        return kind + " " + entry.path() + " " + entry.sizeBytes();
    }

    private synchronized void report(String line) {
        try {
            Files.writeString(directory.resolve(REPORT), line + "\n", CREATE, APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void halt(Throwable cause) {
        cause.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
