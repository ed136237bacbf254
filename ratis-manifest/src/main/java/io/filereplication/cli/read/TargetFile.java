package io.filereplication.cli.read;

import static java.nio.file.attribute.PosixFilePermission.OWNER_READ;
import static java.nio.file.attribute.PosixFilePermission.OWNER_WRITE;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A local file that {@code get} writes under a temporary name, and that gets its own name only when it is complete and
 * durable. It inherits the mode of the file that its name led to, also through a link. It is deleted if a signal ends
 * the command before.
 */
final class TargetFile implements AutoCloseable {
    private static final Pattern PARTIAL = Pattern.compile("\\.fr-(\\d{1,18})-[0-9a-f-]{36}\\.partial");
    /** The partial files of this process. Its lock also keeps a file from being created after the shutdown hook. */
    private static final Set<Path> UNFINISHED = ConcurrentHashMap.newKeySet();

    private static boolean isExiting;

    static {
        Runtime.getRuntime().addShutdownHook(new Thread(TargetFile::deleteUnfinished));
    }

    private final Path target;
    private final Path partial;
    private final FileChannel channel;
    private boolean isPublished;

    TargetFile(Path target) throws IOException {
        this.target = target;
        // A random name, because the target's name may already have the maximum length.
        // UUID.randomUUID is slow in a new JVM, and the name is no secret.
        ThreadLocalRandom random = ThreadLocalRandom.current();
        UUID id = new UUID(random.nextLong(), random.nextLong());
        this.partial = target.resolveSibling(".fr-" + ProcessHandle.current().pid() + "-" + id + ".partial");
        if (Files.isRegularFile(target)) {
            this.channel = create(partial, PosixFilePermissions.asFileAttribute(Set.of(OWNER_READ, OWNER_WRITE)));
            inheritAccess();
        } else {
            this.channel = create(partial);
        }
    }

    private static FileChannel create(Path partial, FileAttribute<?>... mode) throws IOException {
        synchronized (UNFINISHED) {
            if (isExiting) {
                throw new InterruptedIOException("The command was interrupted");
            }
            var channel =
                    FileChannel.open(partial, Set.of(StandardOpenOption.WRITE, StandardOpenOption.CREATE_NEW), mode);
            UNFINISHED.add(partial);
            return channel;
        }
    }

    private static void deleteUnfinished() {
        synchronized (UNFINISHED) {
            isExiting = true;
        }
        UNFINISHED.forEach(partial -> partial.toFile().delete());
    }

    /** A mode keeps its meaning only with the same group and owner, so they are copied too. */
    private void inheritAccess() {
        var view = Files.getFileAttributeView(partial, PosixFileAttributeView.class, LinkOption.NOFOLLOW_LINKS);
        try {
            var replaced = Files.readAttributes(target, PosixFileAttributes.class);
            try {
                view.setGroup(replaced.group());
                view.setOwner(replaced.owner());
            } finally {
                view.setPermissions(replaced.permissions());
            }
        } catch (IOException e) {
            // Only root may give a file away, and some file systems have no modes.
        }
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
        UNFINISHED.remove(partial);
    }
}
