package io.filereplication.cli.sync;

import io.filereplication.FilePath;
import io.filereplication.InvalidFilePathException;
import io.filereplication.cli.cache.DigestCache;
import io.filereplication.cli.cache.Stamp;
import io.filereplication.cli.cache.StampedFile;
import io.filereplication.cli.change.Commit;
import io.filereplication.cli.change.NameList;
import io.filereplication.cli.console.ArgumentCheck;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.Spool;
import io.filereplication.cli.session.proto.Spooled.LocalFileProto;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import org.jspecify.annotations.Nullable;

/**
 * The files below a directory that a command puts, sorted by their paths in the cluster. A walk or a list finds them.
 * Everything that is left out is named on the standard error, and so is every file that stops the command. Not
 * thread-safe.
 */
@SuppressWarnings("EnumOrdinal") // a spool ends with the process that wrote it
final class SourceTree implements AutoCloseable {
    /** The real path of the directory. */
    final Path root;

    final String prefix;
    private final Path directory;
    private final Stamp rootStamp;
    private final Excludes excludes;
    private final Streams streams;
    private final Spool<LocalFile> sources = Spool.sorted(LocalFile.CODEC, (a, b) -> a.path.compareTo(b.path));
    private boolean followsLinks;
    private boolean trustsEmpty;
    private boolean isList;
    private long visited;
    private long files;
    private long rejected;

    /** Only a file is put. The registered files at and below the path of any other source must stay. */
    enum Role {
        FILE,
        /** A link or another object. */
        LEFT_OUT,
        /** A directory below which nothing is put. */
        WITHOUT_FILES
    }

    /**
     * Something that has a path in the cluster.
     *
     * @param position the number of the object in the list or in the walk
     */
    record LocalFile(FilePath path, Stamp stamp, Role role, long position) {
        static final Spool.Codec<LocalFile, LocalFileProto> CODEC =
                new Spool.Codec<>(LocalFileProto.parser(), LocalFile::message, LocalFile::of, LocalFile::heapBytes);

        StampedFile stamped() {
            return new StampedFile(path, stamp);
        }

        LocalFileProto message() {
            return stamped()
                    .message()
                    .setRole(role.ordinal())
                    .setPosition(position)
                    .build();
        }

        static LocalFile of(LocalFileProto message) {
            StampedFile file = StampedFile.of(message);
            return new LocalFile(file.path(), file.stamp(), Role.values()[message.getRole()], message.getPosition());
        }

        long heapBytes() {
            return 140L + path.utf8Length();
        }
    }

    /** @param prefix the path in the cluster that gets the files: empty, or with a slash at its end */
    SourceTree(Path directory, String prefix, Excludes excludes, Streams streams) throws CommandFailure {
        if (directory.toString().isEmpty()) {
            // A script with an unset variable must not sync its working directory.
            throw ExitCode.USAGE.because("The source is empty: write '.' for the working directory");
        }
        if (!Files.isDirectory(directory)) {
            throw ExitCode.USAGE.because(
                    directory + (Files.exists(directory) ? " is not a directory" : " does not exist")
                            + ": name the directory that contains the files");
        }
        if (!prefix.isEmpty()) {
            Paths.file(prefix.substring(0, prefix.length() - 1));
        }
        try {
            this.root = directory.toRealPath();
            this.rootStamp = Stamp.of(root);
        } catch (IOException e) {
            throw ExitCode.USAGE.because("This user cannot read " + directory + ": name another directory", e);
        }
        if (!isDecoded(root, root.toString())) {
            throw ExitCode.USAGE.because(undecoded(root.toString()) + ": rename the directory");
        }
        this.directory = directory;
        this.prefix = prefix;
        this.excludes = excludes;
        this.streams = streams;
    }

    /**
     * Finds all files below the directory.
     *
     * @param trustEmpty false if a directory without files may be a volume that is not mounted. It is then left out
     */
    void walk(boolean followLinks, boolean trustEmpty, Progress progress) throws CommandFailure, IOException {
        trustsEmpty = trustEmpty;
        followsLinks = followLinks;
        visitDirectory(root, rootStamp, "", new ArrayDeque<>(), progress);
        requireNoneRejected();
    }

    /** @param name relative to the root: empty, or with a slash at its end */
    private void visitDirectory(Path visiting, Stamp stamp, String name, Deque<Stamp> above, Progress progress)
            throws CommandFailure, IOException {
        boolean isEmpty = true;
        long filesBefore = files;
        above.push(stamp);
        try (DirectoryStream<Path> children = Files.newDirectoryStream(visiting)) {
            for (Path child : children) {
                isEmpty = false;
                visit(child, name + child.getFileName(), above, progress);
            }
        } catch (NoSuchFileException e) {
            throw Commit.changed(visiting.toString(), "it is gone");
        } catch (FileSystemException | DirectoryIteratorException e) {
            rejectUnreadable(visiting);
            return;
        } finally {
            above.pop();
        }
        if (files > filesBefore || name.isEmpty() || trustsEmpty) {
            return;
        }
        if (isEmpty) {
            name(visiting, "is an empty directory");
        }
        // A mount point may also contain other mount points or an excluded marker, and a new volume has lost+found.
        protect(name.substring(0, name.length() - 1), stamp, Role.WITHOUT_FILES);
    }

    private void visit(Path file, String name, Deque<Stamp> above, Progress progress)
            throws CommandFailure, IOException {
        if (++visited > NameList.MAX_NAMES) {
            throw ExitCode.USAGE.because(
                    directory + " has more than " + NameList.MAX_NAMES + " files. Nothing was done: put it in parts");
        }
        if (visited % 1_000 == 0) {
            progress.show("finding files", files, 0, false);
        }
        if (excludes.matches(name, false)) {
            return;
        }
        Stamp stamp;
        try {
            stamp = Stamp.of(file, LinkOption.NOFOLLOW_LINKS);
        } catch (NoSuchFileException e) {
            throw Commit.changed(file.toString(), "it is gone");
        } catch (IOException e) {
            rejectUnreadable(file);
            return;
        }
        if (stamp.isLink() && followsLinks && Files.exists(file)) {
            stamp = Stamp.of(file);
        }
        if (stamp.isFile()) {
            add(file, name, stamp);
        } else if (stamp.isLink()) {
            leaveOut(
                    file,
                    name,
                    stamp,
                    followsLinks ? "is a link whose target is missing or inaccessible" : "is a link; -L follows links");
        } else if (!stamp.isDirectory()) {
            leaveOut(file, name, stamp, "is not a file");
        } else if (excludes.matches(name, true)) {
            return;
        } else if (file.endsWith(FilePath.RESERVED_SEGMENT)) {
            leaveOut(file, name, stamp, "belongs to a node");
        } else if (above.stream().anyMatch(stamp::isSameInode)) {
            leaveOut(file, name, stamp, "leads back to a directory above it");
        } else {
            visitDirectory(file, stamp, name + "/", above, progress);
        }
    }

    /** Takes the files that {@code list} names, and follows links. Relative names start at the directory. */
    void read(String list) throws CommandFailure, IOException {
        followsLinks = true;
        isList = true;
        Path base = directory.toAbsolutePath().normalize();
        NameList.each(list, streams, name -> addListed(name, base), name -> {
            if (!excludes.covers(name)) {
                reject(undecoded(name));
            }
        });
        requireNoneRejected();
    }

    private void addListed(String listed, Path base) throws CommandFailure, IOException {
        visited++;
        Path file = base.resolve(listed).normalize();
        if (!file.startsWith(base)) {
            throw ExitCode.USAGE.because(
                    "The list has " + Paths.printable(listed) + ", which is not below " + directory + ": leave it out");
        }
        String name = base.relativize(file).toString();
        if (excludes.covers(name)) {
            return;
        }
        Stamp stamp;
        try {
            stamp = Stamp.of(file);
        } catch (IOException e) {
            throw ExitCode.USAGE.because(
                    "There is no file " + Paths.printable(file.toString()) + ". Names in the list begin below "
                            + directory,
                    e);
        }
        if (stamp.isDirectory()) {
            throw ExitCode.USAGE.because("The list has the directory " + Paths.printable(listed)
                    + ": list only files, as 'find . -type f' does");
        }
        add(file, name, stamp);
    }

    private void add(Path file, String name, Stamp stamp) throws IOException {
        if (!isDecoded(file, name)) {
            reject(undecoded(file.toString()));
            return;
        }
        try {
            FilePath path = FilePath.of(prefix + name);
            if (path.isHidden()) {
                reject(path + " is a reserved path");
                return;
            }
            sources.add(new LocalFile(path, stamp, Role.FILE, visited));
            files++;
        } catch (InvalidFilePathException e) {
            reject(String.valueOf(e.getMessage()));
        }
    }

    /**
     * Returns false if Java has replaced bytes of {@code name}, which is the end of {@code file}. Two such names could
     * become one.
     */
    private static boolean isDecoded(Path file, String name) {
        try {
            return name.indexOf('\uFFFD') < 0 || file.endsWith(name);
        } catch (InvalidPathException e) {
            return false;
        }
    }

    private static String undecoded(String name) {
        return "The name of " + name
                + (ArgumentCheck.isUtf8Locale() ? " is not valid UTF-8" : " needs 'export LC_ALL=C.UTF-8'");
    }

    private void leaveOut(Path file, String name, Stamp stamp, String why) throws IOException {
        name(file, why);
        protect(name, stamp, Role.LEFT_OUT);
    }

    private void protect(String name, Stamp stamp, Role role) throws IOException {
        FilePath path;
        try {
            path = FilePath.of(prefix + name);
        } catch (InvalidFilePathException e) {
            return; // no registered file has this path
        }
        sources.add(new LocalFile(path, stamp, role, visited));
    }

    private void name(Path leftOut, String why) {
        streams.notice("Left out: " + Paths.printable(leftOut.toString()) + " " + why);
    }

    /** Names a file that this user cannot read. {@link #requireNoneRejected} then fails. */
    void rejectUnreadable(Path file) {
        reject("This user cannot read " + file);
    }

    private void reject(String sentence) {
        rejected++;
        streams.notice(Paths.printable(sentence));
    }

    void requireNoneRejected() throws CommandFailure {
        if (rejected > 0) {
            throw ExitCode.USAGE.because((rejected == 1 ? "The name above" : "The " + rejected + " names above")
                    + " cannot be put. Nothing was done: rename such files, make them readable, or leave them"
                    + " out with --exclude");
        }
    }

    /**
     * Fails if the directory was replaced, or if one of its files has vanished. The walk may then have missed other
     * files, too.
     */
    void requireStillThere() throws CommandFailure, IOException {
        if (!Files.exists(root) || !Stamp.of(root).isSameInode(rootStamp)) {
            throw Commit.changed(root.toString(), "it is gone, or another directory");
        }
        sources().forEach(source -> {
            if (source.role == Role.FILE && !Files.exists(file(source.path))) {
                throw Commit.changed(file(source.path).toString(), "it is gone");
            }
        });
    }

    /**
     * Opens the cache of this tree. Call this before the files are found.
     *
     * @param cacheDirectory null to remember nothing
     */
    DigestCache openCache(@Nullable Path cacheDirectory) {
        return new DigestCache(cacheDirectory, root, prefix, Instant.now());
    }

    void save(DigestCache cache) {
        cache.save(this::stampedSources, isList ? DigestCache.Others.KEEP : DigestCache.Others.FORGET, streams);
    }

    private Spool.Cursor<StampedFile> stampedSources() throws IOException {
        Spool.Cursor<LocalFile> all = sources();
        return () -> {
            LocalFile next = all.next();
            return next == null ? null : next.stamped();
        };
    }

    /** Returns the sources in path order. A name that a list repeats occurs once, with its first position. */
    Spool.Cursor<LocalFile> sources() throws IOException {
        Spool.Cursor<LocalFile> all = sources.read();
        return !isList
                ? all
                : new Spool.Cursor<>() {
                    private @Nullable LocalFile last;

                    @Override
                    public @Nullable LocalFile next() throws IOException {
                        LocalFile next = all.next();
                        while (next != null && last != null && next.path.equals(last.path)) {
                            next = all.next();
                        }
                        last = next;
                        return next;
                    }
                };
    }

    /** Returns the place in the source of a path below the prefix. */
    Path file(FilePath path) {
        return root.resolve(relative(path));
    }

    boolean isExcluded(FilePath path) {
        return excludes.covers(relative(path));
    }

    private String relative(FilePath path) {
        return path.value().substring(prefix.length());
    }

    /** The number of files to put. */
    long files() {
        return files;
    }

    boolean isList() {
        return isList;
    }

    boolean followsLinks() {
        return followsLinks;
    }

    @Override
    public void close() throws IOException {
        sources.close();
    }
}
