package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Locale;
import java.util.SplittableRandom;
import java.util.function.LongUnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Many files in directories of 1,000 files, with new random content at each write.
 *
 * @param files number of files
 * @param size gives the size in bytes of the file with a number
 */
record FileTree(int files, LongUnaryOperator size) {
    private static final int FILES_PER_DIRECTORY = 1_000;
    private static final int PIECE_BYTES = 4 << 20;
    private static final long KIB = 1 << 10;
    private static final long MIB = 1 << 20;

    static FileTree of(int files, long bytes) {
        return new FileTree(files, number -> bytes);
    }

    /**
     * Sizes like those of a time-series database: of 100 files, 60 have 4 to 64 KiB, 30 up to 1 MiB, 9 up to 16 MiB,
     * and one up to 64 MiB. 2,000 files have about 2.6 GiB. The sizes are the same in every run.
     */
    static FileTree mixed(int files) {
        return new FileTree(files, number -> {
            SplittableRandom random = new SplittableRandom(number);
            int kind = (int) (number % 100);
            if (kind < 60) {
                return random.nextLong(4 * KIB, 64 * KIB);
            }
            if (kind < 90) {
                return random.nextLong(64 * KIB, MIB);
            }
            return kind < 99 ? random.nextLong(MIB, 16 * MIB) : random.nextLong(16 * MIB, 64 * MIB);
        });
    }

    /** The same files, each shrunk or grown by the factor that gives about {@code totalBytes}. */
    FileTree scaledTo(long totalBytes) {
        double factor = (double) totalBytes / bytes();
        return new FileTree(files, number -> Math.max(1, Math.round(size.applyAsLong(number) * factor)));
    }

    long bytes() {
        return LongStream.range(0, files).map(size).sum();
    }

    /** Creates the directory {@code root} and writes the tree into it. */
    void write(Path root) throws IOException {
        SplittableRandom random = new SplittableRandom(System.nanoTime());
        byte[] piece = new byte[PIECE_BYTES];
        for (int number = 0; number < files; number++) {
            Path file = root.resolve(name(number));
            if (number % FILES_PER_DIRECTORY == 0) {
                Files.createDirectories(file.getParent());
            }
            write(file, size.applyAsLong(number), random, piece);
        }
    }

    /** The path of a file below the root of its tree. */
    static String name(int number) {
        return String.format(Locale.ROOT, "d-%04d/file-%07d.parquet", number / FILES_PER_DIRECTORY, number);
    }

    /** The directories of the tree, or its files if it has fewer than {@code least} directories. */
    List<String> parts(int least) {
        List<String> names = IntStream.range(0, files).mapToObj(FileTree::name).toList();
        List<String> directories = names.stream()
                .map(name -> name.substring(0, name.indexOf('/')))
                .distinct()
                .toList();
        return directories.size() < least ? names : directories;
    }

    /** Creates the directory {@code target} with a hard link to each file below {@code source}. */
    static void link(Path source, Path target) throws IOException {
        try (Stream<Path> tree = Files.walk(source)) {
            for (Path each : tree.toList()) {
                Path link = target.resolve(source.relativize(each));
                if (Files.isDirectory(each)) {
                    Files.createDirectories(link);
                } else {
                    Files.createLink(link, each);
                }
            }
        }
    }

    /** Writes one file with random bytes. */
    static void write(Path file, long bytes) throws IOException {
        write(file, bytes, new SplittableRandom(System.nanoTime()), new byte[PIECE_BYTES]);
    }

    private static void write(Path file, long bytes, SplittableRandom random, byte[] piece) throws IOException {
        try (FileChannel out = FileChannel.open(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            for (long left = bytes; left > 0; ) {
                ByteBuffer part = ByteBuffer.wrap(piece, 0, (int) Math.min(left, piece.length));
                if (part.remaining() == piece.length) {
                    random.nextBytes(piece);
                } else {
                    byte[] few = new byte[part.remaining()];
                    random.nextBytes(few);
                    part = ByteBuffer.wrap(few);
                }
                left -= part.remaining();
                while (part.hasRemaining()) {
                    var _ = out.write(part);
                }
            }
        }
    }
}
