package io.filereplication.cli.sync;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cli.change.Commit;
import io.filereplication.cli.session.Registered;
import io.filereplication.cli.session.Spool;
import io.filereplication.cli.sync.SourceTree.Role;
import io.filereplication.cli.sync.SourceTree.Source;
import io.filereplication.client.S3Files;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Deque;
import java.util.EnumMap;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Compares a source tree with the registered files below its prefix, in one pass over both. Changes nothing. Not thread-safe.
 *
 * <p>In path order, {@code a.txt} lies between the file {@code a} and the file {@code a/b} that conflicts with it. So a path that only one
 * side has stays <i>open</i> until the pass has left its directory.
 */
public final class Comparison implements AutoCloseable {
    private final SourceTree tree;
    private final Digests digests;
    private final Rules rules;
    private final Spool<Step> steps = Spool.sorted(
            Step.CODEC,
            Comparator.comparingLong(Step::position).thenComparing(step -> step.action != Action.IN_THE_WAY));
    private final Map<Action, long[]> counts = new EnumMap<>(Action.class);
    private final Deque<Step> open = new ArrayDeque<>();
    private final byte[] current = new byte[FilePath.MAX_BYTES];
    private final byte[] earlier = new byte[FilePath.MAX_BYTES];
    private long passed;

    /**
     * @param deletes true if registered files that the source lacks are deleted
     * @param trustsEmpty true if that includes those below a directory without files
     * @param putsUnchanged true if unchanged files are put again, so that enough members hold them
     * @param listsUnchanged true if {@link #steps} also returns the unchanged files
     */
    public record Rules(
            Attributes attributes,
            boolean deletes,
            boolean trustsEmpty,
            boolean putsUnchanged,
            boolean listsUnchanged) {}

    /** Tells the SHA-256 of sources. */
    public interface Digests {
        /** Returns the digest if it is known without reading the file. Called in path order. */
        @Nullable
        Sha256 known(Source source) throws IOException;

        Sha256 hash(Source source) throws CommandFailure, IOException;
    }

    enum Action {
        NEW,
        CHANGED,
        UNCHANGED,
        /** Unchanged, but put again: the node lacks the bytes, or more members shall hold them. */
        AGAIN,
        DELETED,
        /** Deleted before the put at the same position, because a file becomes a directory or the reverse. */
        IN_THE_WAY,
        /** Only registered, and not deleted because the user has not asked for that. */
        STAYS,
        /** Excluded or left out, so never deleted. */
        PROTECTED,
        /** Not deleted, because its directory has no files in the source, and may be a volume that is not mounted. */
        UNSEEN;

        boolean puts() {
            return this == NEW || this == CHANGED || this == AGAIN;
        }

        boolean deletes() {
            return this == DELETED || this == IN_THE_WAY;
        }
    }

    /**
     * The result for one path.
     *
     * @param position the place in the list, or else in path order
     * @param sha256 the digest of the source, if it is known
     */
    record Step(
            Action action,
            long position,
            FilePath path,
            @Nullable Source source,
            @Nullable Registered registered,
            @Nullable Sha256 sha256) {
        static final Spool.Codec<Step> CODEC = new Spool.Codec<>() {
            @Override
            public void write(Step step, DataOutput out) throws IOException {
                out.writeUTF(step.action.name());
                out.writeLong(step.position);
                Spool.writeBytes(step.path.toUtf8(), out);
                writeOptional(step.source, Source.CODEC, out);
                writeOptional(step.registered, Registered.CODEC, out);
                out.writeBoolean(step.sha256 != null);
                if (step.sha256 != null) {
                    Spool.writeBytes(step.sha256.toBytes(), out);
                }
            }

            private <T> void writeOptional(@Nullable T value, Spool.Codec<T> codec, DataOutput out) throws IOException {
                out.writeBoolean(value != null);
                if (value != null) {
                    codec.write(value, out);
                }
            }

            @Override
            public Step read(DataInput in) throws IOException {
                return new Step(
                        Action.valueOf(in.readUTF()),
                        in.readLong(),
                        FilePath.ofUtf8(Spool.readBytes(in)),
                        in.readBoolean() ? Source.CODEC.read(in) : null,
                        in.readBoolean() ? Registered.CODEC.read(in) : null,
                        in.readBoolean() ? Sha256.of(Spool.readBytes(in)) : null);
            }

            @Override
            public long heapBytes(Step step) {
                return 100
                        + (step.source == null ? 0 : Source.CODEC.heapBytes(step.source))
                        + (step.registered == null ? 0 : Registered.CODEC.heapBytes(step.registered));
            }
        };

        @Nullable
        FileEntry entry() {
            return registered == null ? null : registered.entry();
        }

        private Step inTheWayOf(Step put) {
            return new Step(Action.IN_THE_WAY, put.position, path, null, registered, null);
        }
    }

    public Comparison(SourceTree tree, Digests digests, Rules rules) {
        this.tree = tree;
        this.digests = digests;
        this.rules = rules;
        for (Action action : Action.values()) {
            counts.put(action, new long[1]);
        }
    }

    /** @param inventory the registered files in path order */
    public void run(Spool.Cursor<Registered> inventory) throws CommandFailure, IOException {
        Spool.Cursor<Source> sources = tree.sources();
        Source source = sources.next();
        Registered file = inventory.next();
        while (source != null || file != null) {
            passed++;
            int order = source == null ? 1 : file == null ? -1 : source.path().compareTo(file.path());
            if (source != null && order <= 0) {
                closeBefore(source.path());
                visit(source, order == 0 ? file : null);
                source = sources.next();
            } else if (file != null) {
                closeBefore(file.path());
                visit(file);
            }
            file = order >= 0 ? inventory.next() : file;
        }
        while (!open.isEmpty()) {
            closeLast();
        }
        tree.requireNoneRejected();
    }

    private void visit(Source source, @Nullable Registered file) throws CommandFailure, IOException {
        long position = tree.isList() ? source.position() : passed;
        if (source.role() != Role.FILE) {
            Action action = source.role() == Role.LEFT_OUT || tree.isExcluded(source.path())
                    ? Action.PROTECTED
                    : rules.deletes ? Action.UNSEEN : Action.STAYS;
            open.push(new Step(action, position, source.path(), source, file, null));
            return;
        }
        Sha256 sha256 = digests.known(source);
        if (sha256 == null && !Files.isReadable(tree.file(source.path()))) {
            if (!Files.exists(tree.file(source.path()))) {
                throw Commit.changed(tree.file(source.path()).toString(), "it is gone");
            }
            tree.rejectUnreadable(tree.file(source.path()));
            return;
        }
        if (file == null) {
            Step put = new Step(Action.NEW, position, source.path(), source, null, sha256);
            Step above = openAbove(source.path());
            if (above != null && above.registered != null) {
                open.remove(above);
                clear(above, put);
            }
            add(put);
            open.push(put);
            return;
        }
        if (sha256 == null
                && source.stamp().isFile()
                && source.stamp().sizeBytes() == file.entry().sizeBytes()) {
            sha256 = digests.hash(source);
        }
        boolean isSame = sha256 != null
                && file.entry().hasContent(sha256, source.stamp().sizeBytes())
                && S3Files.hasAttributes(file.entry(), rules.attributes);
        Action action =
                !isSame ? Action.CHANGED : file.isLacking() || rules.putsUnchanged ? Action.AGAIN : Action.UNCHANGED;
        add(new Step(action, position, source.path(), source, file, sha256));
    }

    private void visit(Registered file) throws CommandFailure, IOException {
        if (isMarkerOfS3(file.path())) {
            return;
        }
        Step above = openAbove(file.path());
        boolean isProtected = tree.isExcluded(file.path()) || (above != null && above.action == Action.PROTECTED);
        Action action = rules.deletes ? Action.DELETED : Action.STAYS;
        if (isProtected) {
            action = Action.PROTECTED;
        } else if (above != null && above.action == Action.UNSEEN) {
            action = Action.UNSEEN;
        }
        Step step = new Step(action, passed, file.path(), null, file, null);
        if (above != null && above.action == Action.NEW) {
            clear(step, above);
        } else {
            open.push(step);
        }
    }

    /** At the top directory, the markers are among the registered files. Buckets stay, and {@link TreeChange} deletes folders. */
    private boolean isMarkerOfS3(FilePath path) {
        return tree.prefix().isEmpty() && S3Files.isMarker(path);
    }

    private void clear(Step obstacle, Step put) throws CommandFailure, IOException {
        if (obstacle.action != Action.DELETED) {
            throw new CommandFailure(
                    ExitCode.REFUSED,
                    (obstacle.path.isAbove(put.path)
                                    ? obstacle.path + " is a file, so " + put.path + " cannot be below it"
                                    : put.path + " is a directory that contains " + obstacle.path)
                            + ". Nothing was done: "
                            + (obstacle.action == Action.STAYS ? "use 'sync --delete', or " : "") + "remove "
                            + obstacle.path + " first");
        }
        add(obstacle.inTheWayOf(put));
    }

    private @Nullable Step openAbove(FilePath path) {
        for (Step step : open) {
            if (step.path.isAbove(path)) {
                return step;
            }
        }
        return null;
    }

    /** Closes the open paths whose directories end before {@code path}. */
    private void closeBefore(FilePath path) throws IOException {
        while (!open.isEmpty()) {
            int length = path.copyUtf8To(current);
            int end = open.getFirst().path.copyUtf8To(earlier);
            if (length > end
                    && Byte.toUnsignedInt(current[end]) <= '/'
                    && Arrays.equals(current, 0, end, earlier, 0, end)) {
                return;
            }
            closeLast();
        }
    }

    private void closeLast() throws IOException {
        Step step = open.pop();
        if (step.registered != null) {
            add(step);
        }
    }

    private void add(Step step) throws IOException {
        counter(step.action)[0]++;
        if (step.action != Action.UNCHANGED || rules.listsUnchanged) {
            steps.add(step);
        }
    }

    private long[] counter(Action action) {
        return Objects.requireNonNull(counts.get(action));
    }

    long count(Action... actions) {
        long sum = 0;
        for (Action action : actions) {
            sum += counter(action)[0];
        }
        return sum;
    }

    /**
     * Returns a path that differs from the source although it needed no step, or null.
     *
     * @param before the inventory that {@link #run} has compared
     * @param after a later inventory
     */
    @Nullable
    FilePath changedByOthers(Spool.Cursor<Registered> before, Spool.Cursor<Registered> after) throws IOException {
        try (Spool<Step> byPath = Spool.sorted(Step.CODEC, Comparator.comparing(Step::path))) {
            Spool.Cursor<Step> own = steps.read();
            for (Step step = own.next(); step != null; step = own.next()) {
                byPath.add(step);
            }
            own = byPath.read();
            Step step = own.next();
            Registered old = before.next();
            Registered now = after.next();
            while (old != null || now != null) {
                int order = old == null ? 1 : now == null ? -1 : old.path().compareTo(now.path());
                FilePath path = Objects.requireNonNull(order <= 0 ? old : now).path();
                while (step != null && step.path.compareTo(path) < 0) {
                    step = own.next();
                }
                boolean differs = order > 0 ? rules.deletes && !tree.isExcluded(path) : order < 0 || !isEqual(old, now);
                if (differs && !isMarkerOfS3(path) && (step == null || !step.path.equals(path))) {
                    return path;
                }
                old = order <= 0 ? before.next() : old;
                now = order >= 0 ? after.next() : now;
            }
            return null;
        }
    }

    private static boolean isEqual(@Nullable Registered a, @Nullable Registered b) {
        return a != null
                && b != null
                && a.entry().hasContent(b.entry().sha256(), b.entry().sizeBytes())
                && a.entry().attributes().equals(b.entry().attributes());
    }

    /** Returns the steps in the order of their positions. */
    Spool.Cursor<Step> steps() throws IOException {
        return steps.read();
    }

    @Override
    public void close() throws IOException {
        steps.close();
    }
}
