package io.filereplication.disk;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class DurableFilesTest {
    private static final String MISSING = "(missing)";
    private static final String TORN = "(torn)";

    @TempDir
    Path directory;

    /** A power loss may keep or undo each name that was not synced, and tears each file that was not synced. */
    private static final class StrictDisk implements DurableFiles {
        private final Path watched;
        private final Map<Path, Object> durableNames = new HashMap<>();
        private final Map<Object, String> durableBytes = new HashMap<>();
        /** The contents that the watched file could have had after a power loss before any of the syncs. */
        final Set<String> earlierOutcomes = new HashSet<>();

        StrictDisk(Path watched) {
            this.watched = watched;
        }

        @Override
        public void sync(Path path) throws IOException {
            earlierOutcomes.addAll(afterPowerLoss(watched));
            if (!Files.isDirectory(path)) {
                durableBytes.put(inode(path), Files.readString(path));
                return;
            }
            durableNames.keySet().removeIf(name -> path.equals(name.getParent()));
            try (Stream<Path> entries = Files.list(path)) {
                for (Path entry : entries.toList()) {
                    durableNames.put(entry, inode(entry));
                }
            }
        }

        Set<String> afterPowerLoss(Path file) throws IOException {
            Set<String> outcomes = new HashSet<>();
            outcomes.add(
                    durableNames.containsKey(file) ? durableBytes.getOrDefault(durableNames.get(file), TORN) : MISSING);
            if (Files.exists(file)) {
                String now = Files.readString(file);
                outcomes.add(now.equals(durableBytes.get(inode(file))) ? now : TORN);
            } else {
                outcomes.add(MISSING);
            }
            return outcomes;
        }

        void place(Path file, String content) throws IOException {
            syncAll(Files.writeString(file, content), file.getParent());
            earlierOutcomes.clear();
        }

        private static Object inode(Path path) throws IOException {
            return Files.readAttributes(path, BasicFileAttributes.class).fileKey();
        }
    }

    @Test
    void aPowerLossDuringAReplacementLeavesTheOldOrTheNewContent() throws IOException {
        Path file = directory.resolve("id");
        StrictDisk disk = new StrictDisk(file);
        disk.place(file, "old");
        Files.writeString(directory.resolve("id.new"), "left by an earlier crash");

        disk.replace(file, ".new", out -> out.write("new".getBytes(UTF_8)));

        assertThat(disk.earlierOutcomes).containsExactlyInAnyOrder("old", "new");
        assertThat(disk.afterPowerLoss(file)).containsExactly("new");
        assertThat(directory.toFile().list()).containsExactly("id");
    }

    @Test
    void aFailedSyncLeavesTheOldFileAndNoTemporaryOne() throws IOException {
        Path file = Files.writeString(directory.resolve("id"), "old");
        DurableFiles broken = path -> {
            throw new IOException("Input/output error");
        };

        assertThatThrownBy(() -> broken.replace(file, ".new", out -> out.write(1)))
                .hasMessage("Input/output error");

        assertThat(file).hasContent("old");
        assertThat(directory.toFile().list()).containsExactly("id");
    }

    @Test
    void aCreatedFileSurvivesAPowerLoss() throws IOException {
        Path marker = directory.resolve("joining");
        StrictDisk disk = new StrictDisk(marker);

        disk.create(marker);

        assertThat(disk.afterPowerLoss(marker)).containsExactly("");
    }

    @Test
    void aMoveIsDurableInBothDirectories() throws IOException {
        Path from = Files.createDirectory(directory.resolve("staged")).resolve("meta");
        Path to = directory.resolve("meta");
        StrictDisk disk = new StrictDisk(to);
        disk.place(from, "term=1");

        disk.move(from, to);

        assertThat(disk.afterPowerLoss(to)).containsExactly("term=1");
        assertThat(disk.afterPowerLoss(from)).containsExactly(MISSING);
    }
}
