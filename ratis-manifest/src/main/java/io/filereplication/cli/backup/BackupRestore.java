package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.change.Commit;
import io.filereplication.cli.change.Operation;
import io.filereplication.cli.change.Parts;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.read.LsCommand;
import io.filereplication.cli.session.Registered;
import io.filereplication.cli.session.Spool;
import io.filereplication.client.S3Files;
import io.filereplication.node.backup.Backup;
import io.filereplication.node.backup.BackupCheck;
import io.filereplication.node.backup.BackupCheck.Found;
import io.filereplication.node.backup.BackupList;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.PathsProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Executes {@code restore --from}. First reads the backup's list beside the manifest, both in path order, and collects the operations.
 * Nothing is changed before the whole list has proven intact, and each operation expects the entry that was read. Used once.
 */
final class BackupRestore {
    private static final int PAGE = 1_000;
    private static final int MAX_NAMED_OTHERS = 20;

    /**
     * The options of the command.
     *
     * @param to the new name of the one named path, or the new directory of all files; null for the same paths
     */
    record Options(@Nullable String to, boolean replace, boolean delete, boolean force, boolean dryRun) {}

    /** A file of the backup with the entry that it gets, and the entry that is registered there. */
    private record Pair(
            Path file, FileEntry wanted, @Nullable FileEntry present) {}

    private final RestoreCommand command;
    private final Streams streams;
    private final BackupChoice choice;
    private final Backup backup;
    private final RestoredPaths paths;
    private final Options options;
    /** A path of the backup begins with {@code oldStart}, and its restored path with {@code newStart} instead. */
    private final String oldStart;

    private final String newStart;
    private final boolean isOneFile;
    private final BackupCheck check = new BackupCheck(bytes -> {});
    /** Files that are registered like in the backup, and whose bytes the node has not confirmed yet. */
    private final List<Pair> unconfirmed = new ArrayList<>();

    private boolean canConfirm = true;
    private String history = "";
    private long restored;
    private long same;
    private long differing;
    private long lost;
    private long others;
    /** Deleted files that only the wider meaning of the backup's prefix includes, as {@code shop-archive/a} for {@code shop}. */
    private long beside;

    private @Nullable FilePath firstBeside;

    BackupRestore(RestoreCommand command, BackupChoice choice, RestoredPaths paths, Options options)
            throws CommandFailure {
        this.command = command;
        this.streams = command.streams;
        this.choice = choice;
        this.backup = choice.backup();
        this.paths = paths;
        this.options = options;
        String to = options.to();
        if (to != null && paths.named().size() > 1) {
            throw new CommandFailure(ExitCode.USAGE, "--to is the new name of one PATH: restore one after the other");
        }
        oldStart = to == null || paths.named().isEmpty()
                ? ""
                : paths.named().iterator().next();
        isOneFile = !oldStart.isEmpty() && !RestoredPaths.isDirectory(oldStart);
        newStart = to == null ? "" : newStart(to);
    }

    private String newStart(String to) throws CommandFailure {
        String directory = RestoredPaths.path(to).value() + "/";
        if (!isOneFile) {
            return directory;
        }
        return to.equals(directory) ? directory + oldStart.substring(oldStart.lastIndexOf('/') + 1) : to;
    }

    int run(Commit commit) throws CommandFailure, IOException {
        Instant now = Instant.now();
        streams.err().println("Takes the backup " + backup.directory() + ": " + StoredBackups.describe(backup, now));
        Backup other = choice.ofOtherCluster();
        if (other != null) {
            streams.err()
                    .println("The older backup " + other.directory() + " is of another cluster: "
                            + StoredBackups.describe(other, now));
        }
        int code;
        try (Parts parts = Parts.inSafeOrder();
                Spool<Operation> puts = Spool.inOrder(Operation.CODEC);
                Spool<Operation> deletes = Spool.inOrder(Operation.CODEC)) {
            // A delete may have to precede a put that comes earlier in path order.
            compare(options.delete() ? puts::add : parts::add, deletes);
            requireConsent();
            if (lost == 0) {
                warnIfAmbiguous(commit);
                addAll(deletes, parts);
            }
            addAll(puts, parts);
            code = options.dryRun() ? Commit.preview(parts, command) : commit.runAll(parts, command);
        }
        summarize();
        return lost > 0 ? ExitCode.NOT_FOUND.number() : code;
    }

    private void addAll(Spool<Operation> operations, Parts parts) throws IOException {
        Spool.Cursor<Operation> all = operations.read();
        for (Operation operation = all.next(); operation != null; operation = all.next()) {
            parts.add(operation);
            if (options.dryRun() && operation.source().isEmpty()) {
                command.printPlan(operation.path(), "deleted");
            }
        }
    }

    private void compare(Spool.Sink<Operation> puts, Spool<Operation> deletes) throws CommandFailure, IOException {
        try (BackupList list = backup.entries();
                Progress progress = command.output.progress(streams)) {
            // With no files, the request only makes the node's manifest current.
            confirm(puts);
            Registered registered = new Registered();
            long read = 0;
            for (FileEntry entry = list.next(); entry != null; entry = list.next()) {
                progress.show("comparing", read++, backup.files(), false);
                if (paths.match(entry.path())) {
                    FileEntry wanted = renamed(entry);
                    FileEntry present = registered.peek();
                    for (;
                            present != null && present.path().compareTo(wanted.path()) < 0;
                            present = registered.peek()) {
                        notInBackup(registered.take(), deletes);
                    }
                    boolean isRegistered = present != null && present.path().equals(wanted.path());
                    compare(new Pair(backup.file(entry), wanted, isRegistered ? registered.take() : null), puts);
                }
            }
            requireAllMatched();
            if (!unconfirmed.isEmpty()) {
                confirm(puts);
            }
            while (registered.peek() != null) {
                notInBackup(registered.take(), deletes);
            }
        }
    }

    private FileEntry renamed(FileEntry entry) throws CommandFailure {
        if (options.to() == null) {
            return entry;
        }
        return new FileEntry(
                Paths.file(newStart + entry.path().value().substring(oldStart.length())),
                entry.sha256(),
                entry.sizeBytes(),
                entry.originNodeId(),
                entry.createdAt(),
                entry.attributes(),
                entry.contentLsn(),
                entry.lsn());
    }

    private void compare(Pair pair, Spool.Sink<Operation> puts) throws CommandFailure, IOException {
        FileEntry present = pair.present();
        if (present != null
                && present.hasContentOf(pair.wanted())
                && S3Files.hasAttributes(present, pair.wanted().attributes())) {
            unconfirmed.add(pair);
            if (unconfirmed.size() == PAGE) {
                confirm(puts);
            }
        } else if (add(pair, present == null ? "restored" : "replaced", puts) && present != null) {
            differing++;
            if (!options.dryRun()) {
                streams.err()
                        .println(present.path() + (options.replace() ? " is replaced" : " would be replaced")
                                + ": it was registered at " + present.createdAt() + " with "
                                + Amounts.size(present.sizeBytes()));
            }
        }
    }

    /** Returns false if the backup cannot provide the file. */
    private boolean add(Pair pair, String action, Spool.Sink<Operation> puts) throws CommandFailure, IOException {
        // The node hashes each file as well, but only in the change that may already have deletes.
        Found found = options.delete() || options.dryRun()
                ? check.check(pair.file(), pair.wanted())
                : BackupCheck.stat(pair.file(), pair.wanted());
        if (found != Found.INTACT) {
            lost++;
            streams.err().println(pair.wanted().path() + " is " + found + " in the backup, so it is not restored");
            return false;
        }
        restored++;
        if (options.dryRun()) {
            command.printPlan(pair.wanted().path(), action);
        }
        puts.accept(Operation.restore(pair.file(), pair.wanted(), pair.present()));
        return true;
    }

    /** Makes the node hash the {@link #unconfirmed} files, and restores those whose bytes it does not have. */
    private void confirm(Spool.Sink<Operation> puts) throws CommandFailure, IOException {
        Set<ByteString> lacking = canConfirm ? lacking() : Set.of();
        for (Pair pair : unconfirmed) {
            if (lacking.contains(Operation.bytes(pair.wanted().path()))) {
                boolean unused = add(pair, "repaired", puts);
            } else {
                same++;
            }
        }
        unconfirmed.clear();
    }

    private Set<ByteString> lacking() throws CommandFailure {
        PathsProto.Builder files = PathsProto.newBuilder();
        unconfirmed.forEach(pair -> files.addPaths(Operation.bytes(pair.wanted().path())));
        Set<ByteString> lacking = new HashSet<>();
        try (ControlClient client = command.node.connect()) {
            DoneProto done = client.runIfKnown(
                    RequestProto.newBuilder().setLacking(files).build(), reply -> {
                        if (reply.hasFinding()) {
                            lacking.add(reply.getFinding().getPath());
                        } else {
                            Progress.NONE.show(reply, streams);
                        }
                    });
            canConfirm = done != null;
            if (done != null && done.containsTotals("history_high")) {
                history = new UUID(done.getTotalsOrThrow("history_high"), done.getTotalsOrThrow("history_low"))
                        .toString();
            }
        }
        return lacking;
    }

    private void notInBackup(FileEntry present, Spool<Operation> deletes) throws IOException {
        String inBackup = oldStart + present.path().value().substring(newStart.length());
        if (!inBackup.startsWith(backup.prefix())) {
            return;
        }
        others++;
        if (options.delete()) {
            if (Backup.isBeside(backup.prefix(), inBackup) && beside++ == 0) {
                firstBeside = present.path();
            }
            Operation delete = Operation.delete(present.path()).expecting(present.path(), present);
            deletes.add(isInTheWay(inBackup) ? delete.inTheWay() : delete);
        } else if (options.dryRun() || others <= MAX_NAMED_OTHERS) {
            streams.err().println(present.path() + " is not in the backup, and stays");
        }
    }

    /** Returns true if the backup has a directory at {@code path}, or a file above it. */
    private boolean isInTheWay(String path) {
        for (int slash = path.indexOf('/'); slash >= 0; slash = path.indexOf('/', slash + 1)) {
            Path above = backup.directory().resolve(path.substring(0, slash));
            if (!Files.isDirectory(above)) {
                return Files.isRegularFile(above);
            }
        }
        return Files.isDirectory(backup.directory().resolve(path));
    }

    private void requireAllMatched() throws CommandFailure {
        if (!paths.unmatched().isEmpty()) {
            String path = paths.unmatched().iterator().next();
            boolean isDirectory = paths.lacksSlash(path);
            throw new CommandFailure(
                    ExitCode.NOT_FOUND,
                    "The backup " + backup.directory() + " has no " + (isDirectory ? "file " : "") + path
                            + ". Nothing was done" + (isDirectory ? ": write " + path + "/ for the directory" : ""));
        }
    }

    /** Says so if the backup's prefix is the name of a directory, but files beside that directory are deleted too. */
    private void warnIfAmbiguous(Commit commit) throws CommandFailure, IOException {
        String prefix = backup.prefix();
        boolean isNamed = !paths.named().isEmpty() && paths.named().stream().allMatch(path -> path.startsWith(prefix));
        if (beside == 0 || isNamed || !Files.exists(backup.directory().resolve(prefix))) {
            return;
        }
        streams.err()
                .println("The backup's prefix '" + prefix + "' includes more than " + prefix
                        + "/, so --delete also deletes "
                        + Amounts.files(beside) + " beside it, such as " + firstBeside + ": name " + prefix
                        + "/ to restore that directory alone");
        if (!options.dryRun()) {
            commit.consent.ask("Go on?", streams);
        }
    }

    private void requireConsent() throws CommandFailure {
        if (differing > 0 && !options.replace()) {
            throw new CommandFailure(
                    ExitCode.REFUSED,
                    differing
                            + " registered files differ from the backup. Nothing was done: add --replace, or name the files"
                            + " to restore");
        }
        String doubt = options.delete() && others > 0 && !options.force() ? doubt() : null;
        if (doubt != null) {
            throw new CommandFailure(
                    ExitCode.REFUSED,
                    "This would delete " + StoredBackups.count(others) + ", but " + doubt
                            + ". Nothing was done: name another backup, leave out --delete, or add --force");
        }
    }

    /** Returns the reason why a file may be absent from the backup although the user wants it, or null. */
    private @Nullable String doubt() {
        if (backup.files() == 0) {
            return "the backup is empty";
        }
        if (backup.excluded() > 0) {
            return "the node has left " + StoredBackups.count(backup.excluded()) + " out of the backup";
        }
        if (!backup.hasEveryFile()) {
            return "the backup may lack files, because --local or an older build has written it";
        }
        if (!history.isEmpty() && !history.equals(backup.history())) {
            return "the backup is of another cluster";
        }
        return choice.ofOtherCluster() == null ? null : "the directory has backups of several clusters";
    }

    private void summarize() throws CommandFailure {
        if (others > 0 && (!options.delete() || lost > 0)) {
            streams.err()
                    .println(StoredBackups.count(others) + " that the backup does not have "
                            + (others == 1 ? "stays" : "stay")
                            + (options.delete() ? ", because the backup is damaged" : ": --delete deletes such files"));
        }
        if (same > 0 && !canConfirm) {
            streams.err()
                    .println(
                            "The node has an older build, and cannot say if it has the bytes of registered files: run 'verify'");
        }
        if (!command.output.json && same > 0) {
            streams.out().println(same + (same == 1 ? " file was" : " files were") + " registered like this already");
        }
        if (options.dryRun()) {
            streams.err()
                    .println("Nothing was done. " + StoredBackups.count(restored) + " would be restored, and "
                            + (options.delete() && lost == 0 ? others : 0) + " deleted");
            streams.requireWritten();
        }
    }

    /** The registered files at the restored paths, in path order. Each page has its own connection, because the node ends an idle one. */
    private final class Registered {
        /** A path of one file, or the beginning of several. */
        private record Range(String start, boolean isFile) {}

        private final Deque<Range> ranges = new ArrayDeque<>();
        private final Deque<FileEntry> page = new ArrayDeque<>();
        private @Nullable FilePath after;

        Registered() {
            if (paths.named().isEmpty()) {
                ranges.add(new Range(newStart + backup.prefix(), false));
            } else if (options.to() != null) {
                ranges.add(new Range(newStart, isOneFile));
            } else {
                paths.outermost().forEach(path -> ranges.add(new Range(path, !RestoredPaths.isDirectory(path))));
            }
        }

        @Nullable
        FileEntry peek() throws CommandFailure {
            while (page.isEmpty() && !ranges.isEmpty()) {
                Range range = ranges.getFirst();
                try (ControlClient client = command.node.connect()) {
                    LsCommand.each(client, range.start(), after, range.isFile() ? 1 : PAGE, page::addAll);
                }
                page.removeIf(entry -> range.isFile() && !entry.path().value().equals(range.start()));
                after = page.size() == PAGE ? page.getLast().path() : null;
                if (after == null) {
                    ranges.removeFirst();
                }
            }
            return page.peekFirst();
        }

        FileEntry take() {
            return page.removeFirst();
        }
    }
}
