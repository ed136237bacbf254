package io.filereplication.failover;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.disk.Trees;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/** A small engine: each row is an immutable file, and the mutable file {@code CURRENT} names them in their order. */
final class Journal {
    final Path directory;
    private final List<String> names = new ArrayList<>();
    private boolean isClosed;

    private Journal(Path directory) throws IOException {
        this.directory = directory;
        if (Files.exists(directory.resolve("CURRENT"))) {
            names.addAll(Files.readAllLines(directory.resolve("CURRENT")));
        }
    }

    /** Returns the number of rows. */
    int add(String name) throws IOException {
        if (isClosed) {
            throw new IllegalStateException("The journal is closed");
        }
        Path file = directory.resolve(name + ".sst");
        Files.createDirectories(file.getParent());
        Files.writeString(file, name);
        names.add(name);
        return names.size();
    }

    /** A command is the name of a row, unless it is one of these words. The result is the number of rows. */
    byte[] handle(byte[] command) throws IOException {
        String name = new String(command, UTF_8);
        return switch (name) {
            case "unknown" -> throw new OneWriter.UnknownCommandException("No such command");
            case "refuse" -> throw new OneWriter.UnchangedException("The balance is too low");
            case "throw" -> {
                add("half");
                throw new IOException("The row is invalid");
            }
            default -> Integer.toString(add(name)).getBytes(UTF_8);
        };
    }

    void remove(String name) throws IOException {
        Files.delete(directory.resolve(name + ".sst"));
        names.remove(name);
    }

    static List<String> rows(Path directory) throws IOException {
        return new Journal(directory).rows();
    }

    List<String> rows() throws IOException {
        List<String> rows = new ArrayList<>();
        for (String name : names) {
            rows.add(Files.readString(directory.resolve(name + ".sst")));
        }
        return rows;
    }

    interface Step {
        void run() throws Exception;
    }

    static final class Engine implements OneWriter.Engine<Journal> {
        final AtomicInteger opens = new AtomicInteger();
        final AtomicInteger checkpoints = new AtomicInteger();
        final AtomicInteger closes = new AtomicInteger();
        volatile Step onOpen = () -> {};
        volatile Step onCheckpoint = () -> {};
        volatile Step onClose = () -> {};
        /** Gets each finished checkpoint. */
        volatile Trees.Visitor onScratch = _ -> {};

        @Override
        public Journal open(Path directory) throws Exception {
            onOpen.run();
            opens.incrementAndGet();
            Journal journal = new Journal(directory);
            var _ = journal.rows(); // fails if a file is missing
            return journal;
        }

        @Override
        public Path checkpoint(Journal journal, Path scratch) throws Exception {
            checkpoints.incrementAndGet();
            Files.write(Files.createDirectory(scratch).resolve("CURRENT"), journal.names);
            for (String name : journal.names) {
                Path link = scratch.resolve(name + ".sst");
                Files.createDirectories(link.getParent());
                Files.createLink(link, journal.directory.resolve(name + ".sst"));
            }
            onScratch.visit(scratch);
            onCheckpoint.run();
            return scratch;
        }

        @Override
        public void close(Journal journal) throws Exception {
            onClose.run();
            journal.isClosed = true;
            closes.incrementAndGet();
        }

        @Override
        public boolean isImmutable(String name) {
            return name.endsWith(".sst");
        }
    }
}
