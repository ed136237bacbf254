package io.filereplication.benchmark;

import com.sun.management.UnixOperatingSystemMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.management.JMException;
import javax.management.ObjectName;

/** The resources that a process uses. Its text is one line, which {@link #parse} reads. */
final class Usage {
    /** A row of the JVM's class histogram: its rank, the objects, their bytes, and the class. */
    private static final Pattern CLASS_ROW = Pattern.compile("\\d+: +(\\d+) +(\\d+) +(\\S+)");

    /** The kinds of resources. */
    enum Kind {
        /** The live heap in byte arrays, which include the cached entries of the log. */
        HEAP_ARRAY_BYTES,
        /** The rest of the live heap. */
        HEAP_OTHER_BYTES,
        /** The live objects of one class of the library. */
        OBJECTS,
        DIRECT_BYTES,
        DESCRIPTORS,
        THREADS,
        /** The size of the files in a directory and below it. */
        DISK_BYTES,
        /** The files and directories in a directory and below it. */
        INODES
    }

    /** {@code subject} is a class or a directory, or empty for the whole process. */
    record Resource(Kind kind, String subject) implements Comparable<Resource> {
        @Override
        public int compareTo(Resource other) {
            return toString().compareTo(other.toString());
        }

        @Override
        public String toString() {
            return kind + " " + subject;
        }
    }

    private final SortedMap<Resource, Long> amounts = new TreeMap<>();

    /** Collects the garbage of this process, and measures its memory, descriptors and threads. */
    static Usage ofProcess() throws JMException {
        Usage usage = new Usage();
        for (Matcher row = CLASS_ROW.matcher(classHistogram()); row.find(); ) {
            Kind part = row.group(3).equals(byte[].class.getName()) ? Kind.HEAP_ARRAY_BYTES : Kind.HEAP_OTHER_BYTES;
            usage.add(part, "", Long.parseLong(row.group(2)));
            if (row.group(3).startsWith("io.filereplication.")) {
                usage.add(Kind.OBJECTS, row.group(3), Long.parseLong(row.group(1)));
            }
        }
        usage.add(Kind.DIRECT_BYTES, "", MemoryPeaks.heldDirect());
        UnixOperatingSystemMXBean system = ManagementFactory.getPlatformMXBean(UnixOperatingSystemMXBean.class);
        usage.add(Kind.DESCRIPTORS, "", system.getOpenFileDescriptorCount());
        usage.add(Kind.THREADS, "", ManagementFactory.getThreadMXBean().getThreadCount());
        return usage;
    }

    /** Lists the live objects of this process by class, the largest first. */
    static String classHistogram() throws JMException {
        return (String) ManagementFactory.getPlatformMBeanServer()
                .invoke(
                        new ObjectName("com.sun.management:type=DiagnosticCommand"),
                        "gcClassHistogram",
                        new Object[] {new String[0]},
                        new String[] {String[].class.getName()});
    }

    /**
     * Counts everything below {@code root}, except {@code skipped}. {@code subjects} assigns each relative path to a
     * subject.
     */
    void addTree(Path root, Path skipped, Function<Path, String> subjects) throws IOException {
        Files.walkFileTree(root, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult preVisitDirectory(Path directory, BasicFileAttributes attributes) {
                return directory.equals(skipped) ? FileVisitResult.SKIP_SUBTREE : visitFile(directory, attributes);
            }

            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) {
                String subject = subjects.apply(root.relativize(file));
                add(Kind.INODES, subject, 1);
                add(Kind.DISK_BYTES, subject, attributes.isRegularFile() ? attributes.size() : 0);
                return FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult visitFileFailed(Path file, IOException failure) throws IOException {
                if (failure instanceof NoSuchFileException) {
                    return FileVisitResult.CONTINUE; // the running member has just deleted it
                }
                throw failure;
            }
        });
    }

    private void add(Kind kind, String subject, long amount) {
        amounts.merge(new Resource(kind, subject), amount, Long::sum);
    }

    Iterable<Resource> resources() {
        return amounts.keySet();
    }

    long of(Resource resource) {
        return amounts.getOrDefault(resource, 0L);
    }

    static Usage parse(String text) {
        Usage usage = new Usage();
        for (String each : text.split("\t", -1)) {
            String[] words = each.split(" ", -1);
            usage.add(Kind.valueOf(words[0]), words[1], Long.parseLong(words[2]));
        }
        return usage;
    }

    @Override
    public String toString() {
        return String.join(
                "\t",
                amounts.keySet().stream()
                        .map(resource -> resource + " " + of(resource))
                        .toList());
    }
}
