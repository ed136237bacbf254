package io.filereplication.trash;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.store.StoredJournal;
import io.filereplication.time.ManualScheduler;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Listings of more versions than the heap holds at once. {@code TrashTest} has the failures of the disk. */
final class TrashListingTest {
    private static final GroupId GROUP = GroupId.of("02511d47-d67c-49a3-9011-abb3109a44c1");
    private static final NodeLog LOG = NodeLog.of(GROUP, () -> 0);
    private static final Instant NOON = Instant.parse("2026-03-01T12:00:00Z");

    private static DeletedFile version(String path, int number, long millis, Attributes attributes) {
        Sha256 sha256 = Sha256.of(ByteBuffer.allocate(32).putInt(number).array());
        Lsn lsn = new Lsn(number, 0);
        return new DeletedFile(
                new FileEntry(FilePath.of(path), sha256, 1, NodeId.of("n1"), NOON, attributes, lsn, lsn),
                NOON.plusMillis(millis));
    }

    private static Trash load(Disk disk) throws StorageException {
        Trash trash = new Trash(disk, new ManualScheduler(), () -> NOON, LOG, TrashLimits.DEFAULT, _ -> {});
        trash.load();
        return trash;
    }

    private static void add(Trash trash, Disk disk, List<DeletedFile> files) throws StorageException {
        trash.add(files, LongStream.empty(), (_, place) -> {
            try {
                disk.write(place).close();
                return true;
            } catch (StorageException e) {
                throw new AssertionError(e);
            }
        });
    }

    /** The times of the directories overlap by {@code spreadMillis}, as after a step of the clock. */
    @ParameterizedTest
    @ValueSource(ints = {1, 1_500, 100_000})
    void aListingOnAFullDiskHasEachVersionInTheOrderOfPathsAndTimes(int spreadMillis) throws Exception {
        Random random = new Random(spreadMillis);
        MemoryDisk disk = new MemoryDisk();
        disk.makeDirectory(Names.OWN);
        Trash trash = load(disk);
        List<DeletedFile> all = new ArrayList<>();
        for (int number = 0; number < 20_000; number++) {
            String path = random.nextInt(3) > 0 ? "m/hot" : "amz".charAt(random.nextInt(3)) + "/" + random.nextInt(900);
            all.add(version(path, number, number / 10 + random.nextInt(spreadMillis), Attributes.NONE));
        }
        int[] ends = {0, 1, 40, 9_000, 9_100, 12_000, 16_000, 19_500};
        for (int batch = 1; batch < ends.length; batch++) {
            add(trash, disk, all.subList(ends[batch - 1], ends[batch]));
        }
        List<DeletedFile> waiting = List.copyOf(all.subList(19_500, all.size()));
        List<DeletedFile> gone = all.subList(40, 140);
        for (DeletedFile file : gone) {
            assertThat(disk.delete(TrashBatch.place(3, Names.of(file.entry())))).isTrue();
        }
        gone.clear();
        all.sort(TrashListing.BY_PATH
                .thenComparing(DeletedFile::at)
                .thenComparing(file -> file.entry().contentLsn()));
        Trash restarted = load(disk);
        disk.fill();

        for (String prefix : List.of("", "m/", "z")) {
            List<DeletedFile> expected = all.stream()
                    .filter(file -> file.entry().path().startsWith(prefix))
                    .toList();
            assertThat(restarted.list(prefix, waiting.stream()).toList()).isEqualTo(expected);
        }
    }

    /** The versions take 60 MB, and the first records of all lists together take half of that. */
    @Tag("slow")
    @ParameterizedTest
    @ValueSource(strings = {"list", "recover"})
    void aCommandNeedsLessHeapThanTheVersionsOfOnePath(String command, @TempDir Path directory) throws Exception {
        Path root = Files.createDirectory(directory.resolve("root"));
        String value = "v".repeat(250);
        Attributes attributes = Attributes.of(Map.of("a", value, "b", value, "c", value, "d", value));
        String path = "hot" + ("/" + value).repeat(11);
        try (Disk disk = LocalDisk.open(root)) {
            disk.makeDirectory(Names.TRASH);
            for (int batch = 1; batch <= 200; batch++) {
                int first = batch * 64;
                List<DeletedFile> files = IntStream.range(first, first + 64)
                        .mapToObj(number -> version(number == first ? "first" : path, number, number, attributes))
                        .toList();
                disk.makeDirectory(TrashBatch.directory(batch));
                TrashList.write(disk, TrashBatch.place(batch, TrashBatch.LIST), files);
                for (DeletedFile file : files) {
                    Files.createFile(root.resolve(TrashBatch.place(batch, Names.of(file.entry()))));
                }
            }
        }
        Path output = directory.resolve("output");
        Process process = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-Xmx40m",
                        "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1",
                        "-cp",
                        System.getProperty("java.class.path"),
                        Count.class.getName(),
                        command,
                        root.toString())
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        try {
            assertThat(process.waitFor(5, TimeUnit.MINUTES)).isTrue();
        } finally {
            process.destroyForcibly();
        }

        assertThat(Files.readString(output)).contains("12800 versions");
    }

    /** Prints the number of versions in a storage root. */
    static final class Count {
        private Count() {}

        public static void main(String[] arguments) throws StorageException {
            long count = 0;
            try (Disk disk = LocalDisk.open(Path.of(arguments[1]))) {
                if (arguments[0].equals("list")) {
                    count = load(disk).list("", Stream.empty()).count();
                } else {
                    for (DeletedFile _ : StoredJournal.read(disk, GROUP, LOG).deleted()) {
                        count++;
                    }
                }
            }
            System.out.println(count + " versions");
        }
    }
}
