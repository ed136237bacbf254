package io.filereplication.node.backup;

import io.filereplication.disk.DirectoryLock;
import io.filereplication.log.Reasons;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The directory of all backups, and the names in it. Anything with another name is never chosen and never deleted.
 *
 * <pre>
 *   2026-12-24T18-59-53Z/               a backup
 *   2026-12-24T19-00-00Z.prefix/        a backup of a prefix; older builds do not see it
 *   2026-12-25T18-59-53Z.unfinished/    is being written, or was interrupted; also after .prefix
 *   2026-12-01T18-59-53Z.deleting/      is being pruned; also after .prefix
 *   .lock                               see {@link #lock}
 * </pre>
 */
public final class Backups {
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("yyyy-MM-dd'T'HH-mm-ss'Z'").withZone(ZoneOffset.UTC);
    private static final String OF_PREFIX = ".prefix";
    private static final Pattern NAME =
            Pattern.compile("(\\d{4}-\\d\\d-\\d\\dT\\d\\d-\\d\\d-\\d\\dZ)(?:\\.prefix)?(|\\.unfinished|\\.deleting)");
    private static final int MAX_BACKUPS = 100_000;

    /** The state of a backup, which the end of its name shows. */
    public enum State {
        COMPLETE(""),
        UNFINISHED(".unfinished"),
        DELETING(".deleting");

        private final String suffix;

        State(String suffix) {
            this.suffix = suffix;
        }

        /** The name that the backup {@code complete} has in this state. */
        Path of(Path complete) {
            return complete.resolveSibling(complete.getFileName() + suffix);
        }
    }

    private Backups() {}

    /** The name of a backup of {@code prefix}. */
    public static String name(Instant time, String prefix) {
        return TIME.format(time) + (prefix.isEmpty() ? "" : OF_PREFIX);
    }

    /** Returns true if the name of {@code backup}, in any state, is that of a backup of a prefix. */
    public static boolean isOfPrefix(Path backup) {
        return String.valueOf(backup.getFileName()).contains(OF_PREFIX);
    }

    static @Nullable Instant time(Path backup) {
        Matcher name = NAME.matcher(String.valueOf(backup.getFileName()));
        try {
            return name.matches() ? Instant.from(TIME.parse(name.group(1))) : null;
        } catch (DateTimeException e) {
            return null;
        }
    }

    /** Takes the right to write or delete backups in this directory. */
    static DirectoryLock lock(Path backups) throws IOException, CommandFailure {
        Path file = backups.toRealPath().resolve(".lock");
        boolean isNew = !Files.exists(file);
        DirectoryLock lock = DirectoryLock.take(file, file, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        try {
            // The node must be able to open a lock file that root has created while pruning.
            if (isNew && !Files.getOwner(file).equals(Files.getOwner(backups))) {
                Files.setOwner(file, Files.getOwner(backups));
            }
        } catch (IOException e) {
            // This process is not root, so it runs as the node's user.
        }
        if (lock == null) {
            throw ExitCode.FAILED.because("Another backup is being written to " + backups
                    + ", or old ones are being pruned: wait until it has ended");
        }
        return lock;
    }

    /** Returns the directories in {@code backups} that have the name of a backup in this state, the oldest first. */
    public static List<Path> named(Path backups, State state) throws IOException, CommandFailure {
        List<Path> found;
        try (Stream<Path> all = Files.list(backups)) {
            found = all.filter(each -> {
                        Matcher name = NAME.matcher(String.valueOf(each.getFileName()));
                        return name.matches() && name.group(2).equals(state.suffix) && time(each) != null;
                    })
                    // Links are followed only to read a backup. One that gives an error is named, or a restore would
                    // take an older one.
                    .filter(each -> state == State.COMPLETE
                            ? Files.isDirectory(each) || !(Files.exists(each) || Files.notExists(each))
                            : Files.isDirectory(each, LinkOption.NOFOLLOW_LINKS))
                    .limit(MAX_BACKUPS + 1)
                    .sorted()
                    .toList();
        } catch (NoSuchFileException | NotDirectoryException e) {
            return List.of();
        }
        if (found.size() > MAX_BACKUPS) {
            throw ExitCode.USAGE.because(
                    backups + " has more than the limit of " + MAX_BACKUPS + " backups: move the old ones away");
        }
        return found;
    }

    /** Returns the complete backups, the oldest first. Those whose list cannot be opened go to {@code unreadable}. */
    public static List<Backup> all(Path backups, BiConsumer<Path, CommandFailure> unreadable)
            throws IOException, CommandFailure {
        List<Backup> all = new ArrayList<>();
        for (Path directory : named(backups, State.COMPLETE)) {
            try {
                all.add(read(directory));
            } catch (CommandFailure e) {
                unreadable.accept(directory, e);
            }
        }
        return all;
    }

    /** Returns the backup {@code directory}, or null if that directory is no backup. It may then contain backups. */
    public static @Nullable Backup single(Path directory) throws CommandFailure {
        Path name = directory.toAbsolutePath().normalize();
        for (State state : List.of(State.UNFINISHED, State.DELETING)) {
            if (name.toString().endsWith(state.suffix)) {
                throw ExitCode.USAGE.because(directory + " is a backup that was "
                        + (state == State.UNFINISHED ? "interrupted" : "pruned") + ": name another one, or its parent");
            }
        }
        return BackupList.isIn(directory) ? read(directory) : null;
    }

    private static Backup read(Path directory) throws CommandFailure {
        try (BackupList list = BackupList.open(directory)) {
            return list.backup;
        } catch (AccessDeniedException e) {
            throw ExitCode.FAILED.because(
                    "This user may not read " + directory + ": run the command as the node's user", e);
        } catch (NoSuchFileException e) {
            throw ExitCode.FAILED.because(
                    directory + " has no list " + BackupList.FILE
                            + ": copy backups with their hidden files, or use another backup",
                    e);
        } catch (IOException e) {
            throw ExitCode.FAILED.because("The list of " + directory + " cannot be read: " + Reasons.of(e), e);
        }
    }
}
