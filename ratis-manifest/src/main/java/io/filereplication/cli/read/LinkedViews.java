package io.filereplication.cli.read;

import io.filereplication.time.Ticker;
import io.filereplication.view.ViewLoop;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * The views that {@code view --follow} makes in one directory, for readers that hold no lease. Not thread-safe.
 *
 * <pre>
 *   current -> view-7310000   the newest view
 *   view-7310000              made after this directory was followed for 7,310 s
 *   view-4000000              is deleted an hour after the next view was made
 *   .followed                 7315000
 * </pre>
 *
 * <p>The numbers are milliseconds during which a command followed this directory. They only grow. The wall clock can jump, and an
 * old view could then be deleted at once. Earlier builds named their views after the wall clock. The count then goes on from the
 * highest of these numbers.
 */
final class LinkedViews implements ViewLoop.Directory {
    static final String CURRENT = "current";
    /** An old view stays this long for readers that still use it. */
    static final Duration RETENTION = Duration.ofHours(1);

    private static final String VIEW = "view-";
    private static final String FOLLOWED = ".followed";
    private static final long SAVE_MILLIS = 10_000;
    /** Estimated duration of a start. Adding it lets the count grow even if each run is short. */
    private static final long START_MILLIS = 1_000;

    private final Path directory;
    private final Ticker clock;
    private final long begunNanos;
    private final long begunMillis;
    /** Views that were replaced before this time count as replaced at this time, because their numbers come from the wall clock. */
    private final long firstMillis;

    private long savedMillis = -SAVE_MILLIS;

    /** Creates the directory if it does not exist. */
    LinkedViews(Path directory, Ticker clock) throws IOException {
        this.directory = Files.createDirectories(directory);
        this.clock = clock;
        this.begunNanos = clock.nanoTime();
        long highest = numbers().stream().reduce(0L, Math::max);
        long followed = savedTime();
        this.begunMillis = Math.max(highest, followed) + START_MILLIS;
        this.firstMillis = followed == 0 ? begunMillis : 0;
    }

    private long savedTime() throws IOException {
        Path file = directory.resolve(FOLLOWED);
        String text = Files.exists(file) ? Files.readString(file).strip() : "";
        return text.matches("\\d{1,18}") ? Long.parseLong(text) : 0;
    }

    /** The numbers of all views, in the order in which they were made. */
    private List<Long> numbers() throws IOException {
        try (Stream<Path> all = Files.list(directory)) {
            return all.map(each -> each.getFileName().toString())
                    .filter(name -> name.matches(VIEW + "\\d{1,18}"))
                    .map(name -> Long.parseLong(name.substring(VIEW.length())))
                    .sorted()
                    .toList();
        }
    }

    private long now() {
        return begunMillis + TimeUnit.NANOSECONDS.toMillis(clock.nanoTime() - begunNanos);
    }

    @Override
    public Path next() throws IOException {
        long highest = numbers().stream().reduce(0L, Math::max);
        return directory.resolve(VIEW + Math.max(now(), highest + 1));
    }

    /** The link to the newest view. */
    Path current() {
        return directory.resolve(CURRENT);
    }

    /** Points the link {@code current} to {@code view} in one atomic step, so readers always find a directory. */
    @Override
    public void makeCurrent(Path view) throws IOException {
        Path link = directory.resolve("." + CURRENT);
        Files.deleteIfExists(link);
        Files.createSymbolicLink(link, view.getFileName());
        Files.move(link, current(), StandardCopyOption.ATOMIC_MOVE);
    }

    /** Returns the views that were replaced more than an hour ago, but never the one to which {@code current} points. */
    @Override
    public List<Path> expired() throws IOException {
        List<Path> expired = new ArrayList<>();
        Path current = Files.isSymbolicLink(current()) ? Files.readSymbolicLink(current()) : current();
        long now = now();
        List<Long> made = numbers();
        for (int i = 0; i + 1 < made.size(); i++) {
            Path view = directory.resolve(VIEW + made.get(i));
            // A view was current until the next one was made.
            long replaced = Math.max(made.get(i + 1), firstMillis);
            if (now - replaced > RETENTION.toMillis() && !view.getFileName().equals(current.getFileName())) {
                expired.add(view);
            }
        }
        if (now - savedMillis >= SAVE_MILLIS) {
            save(now);
        }
        return expired;
    }

    private void save(long now) {
        savedMillis = now;
        Path next = directory.resolve(FOLLOWED + ".new");
        try {
            Files.writeString(next, now + "\n", StandardCharsets.US_ASCII);
            Files.move(next, directory.resolve(FOLLOWED), StandardCopyOption.ATOMIC_MOVE);
        } catch (IOException e) {
            // Without the file, the next command counts from the newest view, and keeps old views longer.
        }
    }
}
