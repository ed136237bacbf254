package io.filereplication.cli.read;

import io.filereplication.disk.Trees;
import io.filereplication.time.Ticker;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The views that {@code view --follow} makes in one directory, for readers that hold no lease. Not thread-safe.
 *
 * <pre>
 *   current -> view-7310000   the newest view
 *   view-7310000              made after this directory was followed for 7,310 s
 *   view-4000000              is deleted when the next view is older than --keep
 *   .view-28401937            unfinished
 *   .followed                 7315000
 * </pre>
 *
 * <p>The numbers are milliseconds during which a command followed this directory. They only grow. The wall clock can
 * jump, and an old view could then be deleted at once. Earlier builds named their views after the wall clock. The count
 * then goes on from the highest of these numbers.
 *
 * <p>The replaced views have a budget: a tenth of the disk's bytes, and a tenth of its inodes. Once they use half of
 * it, new views are spaced so that the other half lasts until the present ones have expired.
 */
final class LinkedViews {
    static final String CURRENT = "current";

    private static final String VIEW = "view-";
    private static final String FOLLOWED = ".followed";
    private static final long SAVE_MILLIS = 10_000;
    /** Estimated duration of a start. Adding it lets the count grow even if each run is short. */
    private static final long START_MILLIS = 1_000;

    private static final int BUDGET_PART = 10;
    /** Java cannot count the inodes of a disk. This is the default of ext4, and other file systems have more. */
    private static final long BYTES_PER_INODE = 16 << 10;

    private final Path directory;
    /** An old view stays this long for readers that still use it. */
    private final long keepMillis;

    private final double budgetBytes;
    private final Consumer<String> warnings;
    private final Set<Path> undeletable = new HashSet<>();
    /** The share of the budget that a replaced view uses, by its number. */
    private final Map<Long, Double> shares = new HashMap<>();

    private final Ticker clock;
    private final long begunNanos;
    private final long begunMillis;
    /**
     * Views that were replaced before this time count as replaced at this time, because their numbers come from the
     * wall clock.
     */
    private final long firstMillis;

    /**
     * The prefix of this command's unfinished views. If it deleted those of a second command, that one would show their
     * remains.
     */
    private final String unfinished =
            "." + VIEW + (10_000_000 + (UUID.randomUUID().hashCode() >>> 8));

    private long requests;
    private long savedMillis = -SAVE_MILLIS;

    /** {@code diskBytes} is the size of the disk that has the existing {@code directory}. */
    LinkedViews(Path directory, Duration keep, long diskBytes, Ticker clock, Consumer<String> warnings)
            throws IOException {
        this.directory = directory;
        this.keepMillis = keep.toMillis();
        this.budgetBytes = diskBytes > 0 ? (double) diskBytes / BUDGET_PART : Double.MAX_VALUE;
        this.warnings = warnings;
        this.clock = clock;
        this.begunNanos = clock.nanoTime();
        long highest = numbers(VIEW).stream().reduce(0L, Math::max);
        long followed = savedTime();
        this.begunMillis = Math.max(highest, followed) + START_MILLIS;
        this.firstMillis = followed == 0 ? begunMillis : 0;
        for (long left : numbers("." + VIEW)) {
            try {
                Files.move(directory.resolve("." + VIEW + left), next());
            } catch (IOException e) {
                // Its command has just finished it, or the next start takes it over.
            }
        }
    }

    private long savedTime() throws IOException {
        Path file = directory.resolve(FOLLOWED);
        String text = Files.exists(file) ? Files.readString(file).strip() : "";
        return text.matches("\\d{1,18}") ? Long.parseLong(text) : 0;
    }

    /** The numbers of all views whose names begin with {@code kind}, in the order in which they were made. */
    private List<Long> numbers(String kind) throws IOException {
        try (Stream<Path> all = Files.list(directory)) {
            return all.map(each -> each.getFileName().toString())
                    .filter(name -> name.matches(Pattern.quote(kind) + "\\d{1,18}"))
                    .map(name -> Long.parseLong(name.substring(kind.length())))
                    .sorted()
                    .toList();
        }
    }

    private long now() {
        return begunMillis + TimeUnit.NANOSECONDS.toMillis(clock.nanoTime() - begunNanos);
    }

    /**
     * Returns a name for an unfinished view. It is a new one each time, because the node may still work on a request
     * that has failed.
     */
    Path next() {
        return directory.resolve(unfinished + ++requests);
    }

    /** The link to the newest view. */
    Path current() {
        return directory.resolve(CURRENT);
    }

    /**
     * Gives a finished view its name, and returns it. Points the link {@code current} to it in one atomic step, so
     * readers always find a directory.
     */
    Path makeCurrent(Path finished) throws IOException {
        Path view = view(Math.max(now(), numbers(VIEW).stream().reduce(0L, Math::max) + 1));
        Path link = directory.resolve("." + CURRENT);
        Files.deleteIfExists(link);
        Files.createSymbolicLink(link, view.getFileName()); // first, because this step fails on a full disk
        Files.move(finished, view);
        Files.move(link, current(), StandardCopyOption.ATOMIC_MOVE);
        return view;
    }

    private Path view(long number) {
        return directory.resolve(VIEW + number);
    }

    /**
     * Deletes unfinished views, and those that were replaced long enough ago, but never the one to which
     * {@code current} points.
     */
    void deleteExpired() throws IOException {
        for (long number : numbers(unfinished)) {
            Trees.deleteOldView(directory.resolve(unfinished + number), undeletable, warnings);
        }
        Path current = Files.isSymbolicLink(current()) ? Files.readSymbolicLink(current()) : current();
        long now = now();
        List<Long> made = numbers(VIEW);
        for (int i = 0; i + 1 < made.size(); i++) {
            Path view = view(made.get(i));
            // A view was current until the next one was made.
            long replaced = Math.max(made.get(i + 1), firstMillis);
            if (now - replaced >= keepMillis && !view.getFileName().equals(current.getFileName())) {
                Trees.deleteOldView(view, undeletable, warnings);
            }
        }
        if (now - savedMillis >= SAVE_MILLIS) {
            save(now);
        }
    }

    /** Returns the time until the budget allows the next view; 0 if it does now. */
    long delayMillis() throws IOException {
        List<Long> made = numbers(VIEW);
        int replaced = made.size() - 1;
        shares.keySet().retainAll(new HashSet<>(made));
        if (replaced < 1) {
            return 0;
        }
        shares.computeIfAbsent(made.get(replaced - 1), last -> share(view(last), view(made.get(replaced))));
        // The views of an earlier command count like the others, because walking them all would take too long.
        double each =
                shares.values().stream().mapToDouble(share -> share).average().orElse(0);
        double used = each * replaced;
        long due = made.get(replaced) + (long) (keepMillis * Math.min(1, 2 * each));
        long firstExpiry = Math.max(made.get(1), firstMillis) + keepMillis;
        return used < 0.5 ? 0 : Math.max(0, (used < 1 ? due : Math.max(due, firstExpiry)) - now());
    }

    /**
     * Measures what only a replaced view keeps on the disk: its directories, and the files that the next view lacks.
     */
    private double share(Path view, Path next) {
        LongSummaryStatistics own = new LongSummaryStatistics();
        try {
            Trees.walk(
                    view,
                    file -> {
                        Path later = next.resolve(view.relativize(file));
                        if (!Files.exists(later) || !Files.isSameFile(file, later)) {
                            own.accept(Files.size(file));
                        }
                    },
                    each -> own.accept(Files.size(each)));
        } catch (IOException e) {
            // Somebody deletes this view, which frees its share.
        }
        return Math.max(own.getSum(), own.getCount() * BYTES_PER_INODE) / budgetBytes;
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
