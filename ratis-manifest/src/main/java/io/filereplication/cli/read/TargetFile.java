package io.filereplication.cli.read;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A local file that {@code get} writes under a temporary name, and that gets its own name only when it is complete and
 * durable.
 */
final class TargetFile implements AutoCloseable {
    private static final Pattern PARTIAL = Pattern.compile("\\.fr-(\\d{1,18})-[0-9a-f-]{36}\\.partial");

    private final Path target;
    private final Path partial;
    private final FileChannel channel;
    private boolean isPublished;

    TargetFile(Path target) throws IOException {
        this.target = target;
        // A random name, because the target's name may already have the maximum length.
        this.partial =
                target.resolveSibling(".fr-" + ProcessHandle.current().pid() + "-" + UUID.randomUUID() + ".partial");
        this.channel = FileChannel.open(partial, StandardOpenOption.WRITE, StandardOpenOption.CREATE_NEW);
    }

    /** Returns true if a command that was killed has left this file behind. */
    static boolean isAbandoned(Path file) {
        Matcher name = PARTIAL.matcher(String.valueOf(file.getFileName()));
        return name.matches() && ProcessHandle.of(Long.parseLong(name.group(1))).isEmpty();
    }

    OutputStream out() {
        return Channels.newOutputStream(channel);
    }

    void sync() throws IOException {
        channel.force(true);
    }

    /** Renames the file, after {@link #sync}. A link at the target is replaced, not followed. */
    void publish(boolean mayReplace) throws IOException {
        channel.close();
        if (mayReplace) {
            Files.move(partial, target, StandardCopyOption.ATOMIC_MOVE);
        } else {
            Files.move(partial, target);
        }
        isPublished = true;
    }

    @Override
    public void close() throws IOException {
        if (!isPublished) {
            channel.close();
            Files.deleteIfExists(partial);
        }
    }
}
