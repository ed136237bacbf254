package io.filereplication.benchmark;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.disk.Names;
import io.filereplication.plugin.FileReplicationNode;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.ReadableByteChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A node's side of {@link PauseBenchmark}. Its commands, with their replies:
 *
 * <pre>
 *   begin                        "ok"; a thread then puts one small file after another
 *   end                          stops that thread: its longest put in nanoseconds
 *   fill FORMAT FILES DIRECTORIES PER_CHANGE  "ok" after the files are put. FORMAT gets the numbers of a
 *                                             directory and of a file
 *   compact ROOT                 "ok" after puts have made the node compact the journal in its storage root
 *   empty PATH                   "ok" after the file is deleted and emptied from the trash
 *   unready                      how often the node has stopped being ready since its start
 * </pre>
 */
final class PauseCommands {
    private static final long PUT_INTERVAL_MILLIS = 20;
    private static final int SMALL_CHANGE_FILES = 50;
    /** The journal is compacted by its size, which these attributes reach with fewer puts. */
    private static final Attributes LONG_ATTRIBUTES = Attributes.of(IntStream.range(0, 7)
            .boxed()
            .collect(Collectors.toMap(i -> "key" + i, i -> "x".repeat(Attributes.MAX_VALUE_BYTES))));

    private final FileReplicationNode node;
    private final PublishedFiles events;
    private final AtomicLong numbers = new AtomicLong();
    private volatile boolean isPutting;
    private @Nullable FutureTask<Long> longestPut;

    PauseCommands(FileReplicationNode node, PublishedFiles events) {
        this.node = node;
        this.events = events;
    }

    String handle(List<String> words) throws Exception {
        switch (words.get(0)) {
            case "begin" -> begin();
            case "end" -> {
                return Long.toString(end());
            }
            case "fill" ->
                fill(
                        words.get(1),
                        Integer.parseInt(words.get(2)),
                        Integer.parseInt(words.get(3)),
                        Integer.parseInt(words.get(4)));
            case "compact" -> compact(Path.of(words.get(1)));
            case "empty" -> empty(words.get(1));
            case "unready" -> {
                return Integer.toString(events.timesUnready());
            }
            default -> throw new IllegalArgumentException(words.get(0));
        }
        return "ok";
    }

    private void begin() {
        isPutting = true;
        longestPut = new FutureTask<>(() -> {
            long longest = 0;
            do {
                long begun = System.nanoTime();
                var _ = node.files()
                        .put(FilePath.of("beside/" + numbers.incrementAndGet()), newBytes(), Attributes.NONE);
                longest = Math.max(longest, System.nanoTime() - begun);
                TimeUnit.MILLISECONDS.sleep(PUT_INTERVAL_MILLIS);
            } while (isPutting);
            return longest;
        });
        new Thread(longestPut, "small-puts").start();
    }

    private long end() throws Exception {
        isPutting = false;
        return Objects.requireNonNull(longestPut).get();
    }

    private ReadableByteChannel newBytes() {
        byte[] bytes = Long.toString(numbers.incrementAndGet()).getBytes(StandardCharsets.UTF_8);
        return Channels.newChannel(new ByteArrayInputStream(bytes));
    }

    private void fill(String format, int count, int directories, int perChange) throws Exception {
        IntFunction<String> path = i -> format.formatted((long) i * directories / count, i);
        for (int from = 0; from < count; from += perChange) {
            put(IntStream.range(from, Math.min(count, from + perChange)).mapToObj(path), Attributes.NONE);
        }
    }

    private void put(Stream<String> paths, Attributes attributes) throws Exception {
        try (FileChange change = node.files().change()) {
            for (String path : paths.toList()) {
                change.put(FilePath.of(path), newBytes(), attributes);
            }
            var _ = change.commit();
        }
    }

    private void compact(Path root) throws Exception {
        List<Path> before = journals(root);
        while (journals(root).equals(before)) {
            put(Stream.generate(() -> "long/" + numbers.incrementAndGet()).limit(SMALL_CHANGE_FILES), LONG_ATTRIBUTES);
        }
    }

    private List<Path> journals(Path root) throws IOException {
        try (Stream<Path> own = Files.list(root.resolve(Names.OWN))) {
            return own.filter(file -> file.getFileName().toString().startsWith("journal-"))
                    .toList();
        }
    }

    private void empty(String path) throws Exception {
        var _ = node.files().delete(FilePath.of(path));
        if (!node.files().emptyTrash(path).get(0).isComplete()) {
            throw new IOException(path + " is still in the trash");
        }
    }
}
