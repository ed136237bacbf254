package io.filereplication.cli.cache;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cli.cache.DigestCache.Others;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DigestCacheTest {
    @TempDir
    Path source;

    @TempDir
    Path caches;

    private final Instant later = Instant.now().plus(Duration.ofDays(1));

    @BeforeEach
    void writeSources() throws Exception {
        assumeThat(DigestCache.hasCtime(source)).isTrue();
        for (String name : List.of("a", "b", "c")) {
            Files.writeString(source.resolve(name), name);
        }
    }

    private List<StampedFile> found(String... names) throws Exception {
        List<StampedFile> found = new ArrayList<>();
        for (String name : names) {
            found.add(new StampedFile(FilePath.of(name), Stamp.of(source.resolve(name))));
        }
        return found;
    }

    private List<StampedFile> all() throws Exception {
        try (Stream<Path> files = Files.walk(source)) {
            return found(files.filter(Files::isRegularFile)
                    .map(file -> source.relativize(file).toString())
                    .sorted()
                    .toArray(String[]::new));
        }
    }

    private void learn(List<StampedFile> files, Instant begun) throws Exception {
        learn(files, begun, Others.FORGET);
    }

    private void learn(List<StampedFile> files, Instant begun, Others others) throws Exception {
        try (DigestCache cache = new DigestCache(caches, source, "", begun)) {
            for (StampedFile each : files) {
                cache.learn(each.path(), Sha256.OF_EMPTY);
            }
            Caches.save(cache, files, others);
        }
    }

    private List<String> known() throws Exception {
        List<String> known = new ArrayList<>();
        try (DigestCache cache = new DigestCache(caches, source, "", later)) {
            for (StampedFile each : all()) {
                if (cache.find(each) != null) {
                    known.add(each.path().value());
                }
            }
        }
        return known;
    }

    private Path cacheFile() throws Exception {
        try (Stream<Path> files = Files.list(caches)) {
            return files.findFirst().orElseThrow();
        }
    }

    @Test
    void aFileThatWasWrittenWithinATickOfTheStartIsNotRemembered() throws Exception {
        learn(all(), Instant.EPOCH.plusNanos(Stamp.of(source.resolve("a")).changedNanos() + 1));
        assertThat(known()).isEmpty();

        learn(all(), later);
        assertThat(known()).containsExactly("a", "b", "c");
    }

    /** The digest is that of the other file, and must not be taken for the first one when that returns. */
    @Test
    void aFileThatWasExchangedAfterTheWalkIsNotRemembered(@TempDir Path aside) throws Exception {
        Path directory = Files.createDirectory(source.resolve("d"));
        Files.writeString(directory.resolve("f"), "1");
        List<StampedFile> tree = all();
        Files.move(directory, aside.resolve("first"));
        Files.writeString(Files.createDirectory(directory).resolve("f"), "2");
        learn(tree, later);
        Files.move(directory, aside.resolve("second"));
        Files.move(aside.resolve("first"), directory);

        assertThat(known()).containsExactly("a", "b", "c");
    }

    @Test
    void theDigestsOfOtherFilesAreKeptOrForgotten() throws Exception {
        learn(found("a", "c"), later);
        learn(found("b"), later, Others.KEEP);
        assertThat(known()).containsExactly("a", "b", "c");

        learn(found("b"), later, Others.FORGET);
        assertThat(known()).containsExactly("b");
    }

    @Test
    void anyDamageEndsTheCache() throws Exception {
        learn(all(), later);
        byte[] intact = Files.readAllBytes(cacheFile());
        for (int at = 0; at < intact.length; at += 3) {
            byte[] damaged = intact.clone();
            damaged[at] ^= 0x41;
            for (byte[] content : List.of(damaged, Arrays.copyOf(intact, at))) {
                Files.write(cacheFile(), content);
                assertThat(known()).as("byte %d", at).doesNotContain("c");
            }
        }
    }

    @Test
    void aCacheThatOthersCanWriteIsIgnored() throws Exception {
        learn(all(), later);
        Files.setPosixFilePermissions(cacheFile(), PosixFilePermissions.fromString("rw-rw-rw-"));

        assertThat(known()).isEmpty();
    }

    @Test
    void onlyUnusedCacheFilesAreDeleted() throws Exception {
        Path unused = Files.createFile(caches.resolve("0123456789abcdef.digests"));
        Path foreign = Files.createFile(caches.resolve("mine.digests"));
        Files.setLastModifiedTime(unused, FileTime.fromMillis(1_000));
        Files.setLastModifiedTime(foreign, FileTime.fromMillis(1_000));

        learn(all(), later);

        assertThat(unused).doesNotExist();
        assertThat(foreign).exists();
    }
}
