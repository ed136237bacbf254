package io.filereplication.benchmark;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.manifest.Manifest;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Map;
import java.util.function.LongFunction;

/**
 * Makes one measurement of a manifest and prints the numbers, separated by spaces. Each measurement has its own
 * process, so others do not affect its heap and its compiled code.
 *
 * <ul>
 *   <li>{@code heap COUNT}: bytes of heap for each entry
 *   <li>{@code heap-s3 COUNT}: the same with an ETag and a content type
 *   <li>{@code save COUNT FILE}: writes a snapshot and prints nothing
 *   <li>{@code load COUNT FILE}: milliseconds from the start of the main method until the manifest is loaded from a
 *       snapshot and has served a read
 *   <li>{@code delay COUNT DIRECTORY SNAPSHOTS}: for each snapshot, p99 and maximum of the apply delay and the time to
 *       write the snapshot, in milliseconds
 * </ul>
 */
final class ManifestProbe {
    private static final int WARM_UP = 20_000;
    private static final int COLLECTIONS = 3;

    private ManifestProbe() {}

    public static void main(String[] args) throws IOException {
        long began = System.nanoTime();
        long count = Long.parseLong(args[1]);
        switch (args[0]) {
            case "heap" -> System.out.println(heapPerEntry(count, number -> Attributes.NONE));
            case "heap-s3" -> System.out.println(heapPerEntry(count, ManifestProbe::ofS3Object));
            case "save" -> save(count, Path.of(args[2]));
            case "load" -> System.out.println(load(began, count, Path.of(args[2])));
            case "delay" -> delay(count, Path.of(args[2]), Integer.parseInt(args[3]));
            default -> throw new IllegalArgumentException(args[0]);
        }
    }

    private static Attributes ofS3Object(long number) {
        return Attributes.of(
                Map.of("s3.etag", HexFormat.of().toHexDigits(number).repeat(2), "s3.0", ":application/octet-stream"));
    }

    private static double heapPerEntry(long count, LongFunction<Attributes> attributes) {
        // Loads all classes first, so that they do not count as heap of the entries.
        new ManifestEntries(new Manifest(ManifestEntries.GROUP), attributes).fill(0, WARM_UP);
        long before = usedAfterCollection();
        Manifest manifest = new Manifest(ManifestEntries.GROUP);
        new ManifestEntries(manifest, attributes).fill(0, count);
        return (usedAfterCollection() - before) / (double) manifest.count();
    }

    private static long usedAfterCollection() {
        for (int i = 0; i < COLLECTIONS; i++) {
            System.gc();
        }
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }

    private static void save(long count, Path file) throws IOException {
        Manifest manifest = new Manifest(ManifestEntries.GROUP);
        new ManifestEntries(manifest).fill(0, count);
        try (OutputStream out = Files.newOutputStream(file)) {
            manifest.writeSnapshot(out);
        }
    }

    private static double load(long began, long count, Path file) throws IOException {
        Manifest manifest = new Manifest(ManifestEntries.GROUP);
        try (InputStream in = Files.newInputStream(file)) {
            manifest.loadSnapshot(in);
        }
        FilePath last = ManifestEntries.path(count - 1);
        if (manifest.count() != count || manifest.get(last) == null) {
            throw new IllegalStateException("The snapshot held " + manifest.count() + " of " + count + " entries");
        }
        return (System.nanoTime() - began) / 1e6;
    }

    private static void delay(long count, Path directory, int snapshots) throws IOException {
        Manifest manifest = new Manifest(ManifestEntries.GROUP);
        ManifestEntries registrations = new ManifestEntries(manifest);
        registrations.fill(0, count);
        ApplyDelay delay = new ApplyDelay(manifest, registrations, count, directory);
        for (int i = 0; i < snapshots; i++) {
            ApplyDelay.Delays delays = delay.aroundOneSnapshot();
            System.out.printf(Locale.ROOT, "%.3f %.3f %.3f%n", delays.p99(), delays.max(), delays.written());
        }
    }
}
