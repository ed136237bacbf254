package io.filereplication.disk;

import io.filereplication.StorageException;
import io.filereplication.log.Closer;
import io.filereplication.log.Hints;
import java.io.File;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.AsynchronousFileChannel;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.AccessMode;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileStore;
import java.nio.file.FileSystemException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.StampedLock;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The {@link Disk} implementation for a directory on a Unix file system.
 *
 * <p>A lock protects the root from a second process. If the disk is unmounted, all calls fail instead of reporting
 * missing files or writing to the wrong disk.
 *
 * <p>Cleanup jobs delete empty directories, so a call that misses a {@linkplain Names#PERMANENT permanent} one creates
 * it again. The root and {@link Names#OWN} contain the lock, so they are never empty, and never created again.
 */
public final class LocalDisk implements Disk {
    /**
     * In a directory with this mode bit, only the owner of a file or of the directory may replace or delete the file.
     */
    private static final int STICKY = 01000;

    static final String LOCK = Names.OWN + "/lock";
    private static final int NAMING_LOCKS = 64;

    /** The JDK copies a heap buffer through a direct one of the same size, which the thread keeps until it ends. */
    private static final int HEAP_PIECE_BYTES = 256 << 10;

    /** A failed write counts as "disk full" if the free space is below this margin plus the size of the write. */
    private static final long FULL_MARGIN_BYTES = 1 << 20;

    /**
     * Up to this file size, a sync may be interrupted, and the file is then written again. Larger files are synced
     * through a separate channel.
     */
    private static final long INTERRUPTIBLE_BYTES = 1 << 20;

    private static final Set<OpenOption> WRITING = writing(StandardOpenOption.CREATE);
    private static final Set<OpenOption> CREATING = writing(StandardOpenOption.CREATE_NEW);

    /** Characters in a name, or at its end, that some file systems reject. */
    private static final Pattern UNUSUAL = Pattern.compile("[\"*:<>?|]|[. ](/|$)");

    private final Path root;
    private final FileIdentity identity;
    private final FileStore store;
    private final DirectoryLock lock;
    private final RootChecks.User user;
    private final @Nullable UnaryOperator<String> folding;
    /** The texts of ENOTDIR and ENAMETOOLONG, which have no exception types. */
    private final List<String> absentReasons;

    private final ReadAccess readers;
    private final Consumer<String> warnings;
    private final AtomicBoolean hasGrantFailed = new AtomicBoolean();
    private final List<StampedLock> namingLocks =
            Stream.generate(StampedLock::new).limit(NAMING_LOCKS).toList();
    /** The calls of {@link #recreate} that are running or have failed. Their directories may not be durable. */
    private final AtomicInteger unsyncedDirectories = new AtomicInteger();

    /** Shared by the calls that change a name, so that none of them takes effect after {@link #close} has returned. */
    private final StampedLock closing = new StampedLock();

    private volatile InodeReserve inodes = new InodeReserve();
    private volatile boolean closed;

    private LocalDisk(
            Path root, FileIdentity identity, DirectoryLock lock, ReadAccess readers, Consumer<String> warnings)
            throws IOException, StorageException {
        this.root = root;
        this.identity = identity;
        this.store = Files.getFileStore(root);
        this.lock = lock;
        this.folding = RootChecks.names(place(Names.OWN), warnings);
        this.user = RootChecks.user(place(Names.OWN));
        this.absentReasons =
                List.of(provoke(place(LOCK + "/below")), provoke(place("n/".repeat(RootChecks.PLATFORM_PATH_BYTES))));
        this.readers = readers;
        this.warnings = warnings;
    }

    /**
     * Opens the storage root {@code directory}. Creates it with the mode 0700 if it does not exist.
     *
     * @throws StorageException if the root is not usable: another process uses it ({@link StorageException.Kind#BUSY}),
     *     the longest path would not fit, file names are not UTF-8, or the file system changes them
     */
    public static LocalDisk open(Path directory) throws StorageException {
        return open(directory, ReadAccess.UMASK, warning -> {});
    }

    /**
     * Like {@link #open(Path)}. {@code readers} may read each file that gets a path; {@code warnings} hears of the
     * first failure to admit them, and of {@link #folding}.
     */
    public static LocalDisk open(Path directory, ReadAccess readers, Consumer<String> warnings)
            throws StorageException {
        Shortages.load();
        DirectoryLock lock = null;
        try {
            RootChecks.platform(directory);
            Trees.createPrivate(directory);
            Path root = directory.toRealPath();
            RootChecks.longestPath(root);
            RootChecks.nameEncoding(System.getProperty("sun.jnu.encoding"));
            FileIdentity identity = identityOf(root);
            Path own = root.resolve(Names.OWN);
            if (!Files.isDirectory(own, LinkOption.NOFOLLOW_LINKS)) {
                Files.createDirectory(own, Trees.OWNER_ONLY); // it contains unpublished files
            }
            lock = lock(root);
            if (lock == null) {
                throw new StorageException(
                        StorageException.Kind.BUSY,
                        "Storage root " + root + " is in use by another process, or by this one already; "
                                + "every group needs a root of its own");
            }
            LocalDisk disk = new LocalDisk(root, identity, lock, readers, warnings);
            lock = null;
            return disk;
        } catch (IOException e) {
            throw new StorageException("Cannot open storage root " + directory, e);
        } finally {
            if (lock != null) {
                lock.close();
            }
        }
    }

    /** Locks the storage root with the real path {@code root}. Returns null if it is in use. */
    static @Nullable DirectoryLock lock(Path root) throws IOException {
        return DirectoryLock.take(
                identityOf(root),
                root.resolve(LOCK),
                StandardOpenOption.WRITE,
                StandardOpenOption.CREATE,
                LinkOption.NOFOLLOW_LINKS);
    }

    /** Joins the reserve of this file system until the close. {@code byDevice} must be thread-safe. */
    public void reserveInodes(Map<Long, InodeReserve> byDevice) {
        inodes = byDevice.computeIfAbsent(identity.device(), device -> new InodeReserve());
        inodes.add(this);
    }

    @Override
    public InodeReserve inodes() {
        return inodes;
    }

    private void requireInodeFor(String name) throws StorageException {
        if (!inodes.admits() && isFree(name)) {
            throw new StorageException(
                    StorageException.Kind.NO_ROOM,
                    "Cannot create " + place(name) + ": No space left on device, and the rest is kept for Raft");
        }
    }

    private StorageException creationFailed(String what, IOException cause) {
        StorageException failure = failed(what, cause, 1);
        if (failure.kind() == StorageException.Kind.NO_ROOM) {
            inodes.release();
        }
        return failure;
    }

    private static FileIdentity identityOf(Path directory) throws IOException {
        BasicFileAttributes seen =
                Files.readAttributes(directory, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
        if (!seen.isDirectory()) {
            throw new NotDirectoryException(directory.toString());
        }
        return FileIdentity.of(directory, seen);
    }

    private static Set<OpenOption> writing(OpenOption how) {
        return Set.of(StandardOpenOption.READ, StandardOpenOption.WRITE, how, LinkOption.NOFOLLOW_LINKS);
    }

    private Path place(String name) {
        return name.isEmpty() ? root : root.resolve(name);
    }

    @Override
    public @Nullable Seen stat(String name) throws StorageException {
        Path path = place(name);
        requireOpen();
        try {
            return seen(path);
        } catch (AccessDeniedException e) {
            throw new StorageException(
                    "This process cannot enter a directory above " + path + ": run "
                            + permit(place(existingAbove(name))),
                    e);
        } catch (IOException e) {
            if (isMissing(e)) {
                return nothing();
            }
            throw failed("look at " + path, e, 0);
        }
    }

    /**
     * Includes a name that no file can have, because it is below a file, too long, or in a loop of links. Judges by the
     * failure alone, because a switch may have changed the names again since.
     */
    private boolean isMissing(IOException failure) {
        return failure instanceof NoSuchFileException
                || absentReasons.contains(reason(failure))
                // The JDK adds this to the text of ELOOP, in every locale.
                || reason(failure).endsWith("unable to access attributes of symbolic link");
    }

    /** Returns the text of the error that an impossible name causes. The text depends on the locale. */
    private static String provoke(Path impossible) {
        try {
            Files.createDirectory(impossible); // needs no descriptor, so it has no other failure
            throw new IllegalStateException(impossible + " could be created");
        } catch (IOException e) {
            return reason(e);
        }
    }

    /**
     * Renames the name to itself. In POSIX, that has no effect but fails if nothing has the name. Unlike reading the
     * attributes, it throws no exception then, which would take five times as long. Unlike {@link Files#exists}, it
     * sees a dangling symbolic link.
     */
    @Override
    public boolean isFree(String name) {
        File file = place(name).toFile();
        return !file.renameTo(file);
    }

    @Override
    public boolean mayBeFile(String name) {
        return Files.exists(place(name));
    }

    @Override
    public void requireChangeable(String name, Set<String> writable) throws StorageException {
        String directory = Names.directoryOf(name);
        if (!writable.contains(directory)) {
            requireWritableAbove(name);
            if (isGuarded(directory)) {
                requireOwn(name);
            } else {
                writable.add(directory);
            }
        }
        if (folding != null && !place(name).toString().endsWith(name)) {
            // With jdk.nio.path.useNormalizationFormD, Java on macOS composes the names that it lists, so the file
            // would seem to be its own twin.
            throw new StorageException(
                    StorageException.Kind.IN_THE_WAY,
                    "Java changes the spelling of " + name + ": use Unicode's form NFC");
        }
        if (UNUSUAL.matcher(name).find() && isFree(name)) {
            for (String segment : name.split("/", -1)) {
                // Probe only unusual segments: an ordinary one may be the name of a digest file, which the probe would
                // delete.
                if (UNUSUAL.matcher(segment).find()) {
                    tryName(segment);
                }
            }
        }
    }

    /** Returns the innermost directory above the name that this process can see. */
    private String existingAbove(String name) {
        String above = Names.directoryOf(name);
        return above.isEmpty() || Files.isDirectory(place(above)) ? above : existingAbove(above);
    }

    private void requireWritableAbove(String name) throws StorageException {
        String above = existingAbove(name);
        if (deniesAccess(above, AccessMode.WRITE, AccessMode.EXECUTE)) {
            throw new StorageException(
                    StorageException.Kind.IN_THE_WAY,
                    "This process cannot write to the directory " + place(above) + ", which blocks " + name
                            + ": give its user write permission, for example with "
                            + permit(place(above)));
        }
    }

    /**
     * Returns false for a directory that a switch has just pruned, or replaced by a file. {@link Files#isExecutable}
     * cannot tell that from a denial.
     */
    private boolean deniesAccess(String directory, AccessMode... modes) {
        try {
            // With the dot, a file fails as "not a directory" and not for its mode.
            root.getFileSystem().provider().checkAccess(place(directory).resolve("."), modes);
            return false;
        } catch (NoSuchFileException e) {
            return false;
        } catch (IOException e) {
            // A read-only or immutable directory has no exception type of its own.
            return e instanceof AccessDeniedException
                    || (List.of(modes).contains(AccessMode.WRITE) && Files.isDirectory(place(directory)));
        }
    }

    /** Returns true if this process may replace and delete only its own files in the directory. */
    private boolean isGuarded(String directory) {
        try {
            return user.id() != 0
                    && ((Integer) Files.getAttribute(place(directory), "unix:mode") & STICKY) != 0
                    && isForeign(place(directory));
        } catch (IOException e) {
            return false; // This process will create the directory.
        }
    }

    private boolean isForeign(Path path) {
        try {
            return !Files.getAttribute(path, "unix:uid", LinkOption.NOFOLLOW_LINKS)
                    .equals(user.id());
        } catch (IOException e) {
            return false; // The caller's own access reports the failure.
        }
    }

    private String permit(Path directory) {
        return isForeign(directory) ? chown(directory) : command("chmod u+rwx", directory);
    }

    private String chown(Path path) {
        return command("chown " + (Files.isDirectory(path) ? "-R " : "") + user.name(), path);
    }

    /** A command that a user can paste into a shell. */
    private static String command(String start, Path path) {
        return "\"" + start + " " + Hints.forShell(path.toString()) + "\"";
    }

    @Override
    public void requireOwn(String name) throws StorageException {
        if (isForeign(place(name))) {
            throw new StorageException(
                    StorageException.Kind.IN_THE_WAY,
                    name + " belongs to another user, so this node could not link, replace or delete the file: run "
                            + chown(place(name)));
        }
    }

    @Override
    public void admitReaders(String name) throws StorageException {
        requireOpen();
        for (String each = name; !each.isEmpty(); each = Names.directoryOf(each)) {
            try {
                readers.grant(place(each), root);
            } catch (IOException e) {
                requireOwn(each);
                throw failed("let other users read " + each, e, 0);
            }
        }
    }

    /**
     * Lets the readers read the files that were published before they were admitted. Stats each file, and ends when the
     * disk is closed.
     */
    public void admitReadersToAll() {
        if (readers == ReadAccess.UMASK) {
            return;
        }
        SimpleFileVisitor<Path> visitor = new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult preVisitDirectory(Path directory, BasicFileAttributes seen) throws IOException {
                boolean isOurs = !directory.equals(place(Names.OWN))
                        && FileIdentity.of(directory, seen).device() == identity.device();
                return isOurs ? visitFile(directory, seen) : FileVisitResult.SKIP_SUBTREE;
            }

            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes seen) {
                if (!file.equals(root)) {
                    grant(file);
                }
                return closed ? FileVisitResult.TERMINATE : FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult visitFileFailed(Path file, IOException failure) {
                grantFailed(file, failure);
                return FileVisitResult.CONTINUE;
            }
        };
        try {
            Files.walkFileTree(root, visitor);
        } catch (IOException e) {
            grantFailed(root, e);
        }
    }

    /** A failure does not stop the replication, because the file is complete. */
    private void grant(Path path) {
        try {
            readers.grant(path, root);
        } catch (IOException e) {
            grantFailed(path, e);
        }
    }

    private void grantFailed(Path path, IOException failure) {
        if (!(failure instanceof NoSuchFileException) && !hasGrantFailed.getAndSet(true)) {
            warnings.accept("cannot let other users read " + path + " (" + reason(failure)
                    + "); further such failures are not logged: run " + chown(path));
        }
    }

    @Override
    public void makeReadOnly(String name) {
        if (!closed) {
            Trees.makeReadOnly(place(name));
        }
    }

    @Override
    public void copyRootAccess(Path directory) {
        try {
            ReadAccess.copy(root, directory);
        } catch (IOException e) {
            warnings.accept("cannot give " + directory + " the permissions of the storage root: " + reason(e));
        }
    }

    private static boolean isPublic(String name) {
        return !name.equals(Names.OWN) && !name.startsWith(Names.OWN + "/");
    }

    /**
     * Creates and deletes a file with this name in the store's own directory, because only the file system knows its
     * rules.
     */
    private void tryName(String segment) throws StorageException {
        Path trial = place(Names.DIGESTS).resolve(segment);
        try {
            inDirectory(Names.DIGESTS, () -> Files.write(trial, new byte[0]));
            Files.delete(trial);
        } catch (IOException | InvalidPathException e) {
            throw new StorageException(
                    StorageException.Kind.IN_THE_WAY,
                    "The file system of " + root + " refuses the name " + segment
                            + ": register the file under another path",
                    e);
        }
    }

    private Seen seen(Path path) throws IOException {
        BasicFileAttributes seen = Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
        FileIdentity found = FileIdentity.of(path, seen);
        boolean isHere = found.device() == identity.device();
        Kind kind = seen.isRegularFile() ? Kind.FILE : seen.isDirectory() && isHere ? Kind.DIRECTORY : Kind.OTHER;
        return new Seen(
                kind, new FileStamp(seen.size(), seen.lastModifiedTime().to(TimeUnit.NANOSECONDS), found.inode()));
    }

    /**
     * Returns null for a missing file. Throws if the disk was unmounted, because all files would seem to be missing.
     */
    private @Nullable Seen nothing() throws StorageException {
        requireRoot();
        return null;
    }

    private void requireRoot() throws StorageException {
        boolean isSame;
        try {
            isSame = identityOf(root).equals(identity);
        } catch (IOException e) {
            isSame = false;
        }
        if (!isSame) {
            throw new StorageException("The storage root " + root
                    + " is no longer the same directory as at the start: was the disk unmounted?");
        }
    }

    private void requireOpen() throws StorageException {
        if (closed) {
            throw new StorageException("The storage at " + root + " is closed");
        }
    }

    @Override
    public @Nullable UnaryOperator<String> folding() {
        return folding;
    }

    @Override
    public boolean hasSecondName(String name) throws StorageException {
        try {
            return Files.getAttribute(place(name), "unix:nlink", LinkOption.NOFOLLOW_LINKS) instanceof Number links
                    && links.longValue() > 1;
        } catch (IOException e) {
            throw failed("look at " + name, e, 0);
        }
    }

    @Override
    public List<String> list(String directory) throws StorageException {
        List<String> names = new ArrayList<>();
        try (DirectoryStream<Path> files = Files.newDirectoryStream(place(directory))) {
            for (Path file : files) {
                names.add(String.valueOf(file.getFileName()));
            }
            if (!names.isEmpty() && deniesAccess(directory, AccessMode.EXECUTE)) {
                // Each of the names would seem to be free.
                throw new AccessDeniedException(directory);
            }
        } catch (NoSuchFileException | NotDirectoryException e) {
            requireRoot();
        } catch (AccessDeniedException e) {
            Path path = place(directory);
            throw new StorageException(
                    StorageException.Kind.IN_THE_WAY,
                    "This process cannot read the directory " + path + ": run " + permit(path),
                    e);
        } catch (DirectoryIteratorException e) {
            throw failed("list " + place(directory), Objects.requireNonNull(e.getCause()), 0);
        } catch (IOException e) {
            throw failed("list " + place(directory), e, 0);
        }
        return names;
    }

    /**
     * Java cannot stat an open file, so the stamp comes from the name. If the name has got a file meanwhile, the stamp
     * may belong to other bytes, even if it is the same as before: a path gets its old inode back when a content
     * returns. The file is then opened again, under the lock.
     */
    @Override
    public @Nullable Reader read(String name) throws StorageException {
        StampedLock naming = namingLock(name);
        long version = naming.tryOptimisticRead();
        Reader reader = openAndStat(place(name));
        if (reader == null || naming.validate(version)) {
            return reader;
        }
        reader.close();
        long held = naming.readLock();
        try {
            return openAndStat(place(name));
        } finally {
            naming.unlockRead(held);
        }
    }

    private StampedLock namingLock(String name) {
        return namingLocks.get(Math.floorMod(name.hashCode(), NAMING_LOCKS));
    }

    private interface Call<T> {
        T run() throws IOException;
    }

    /** Runs a system call unless the disk is closed, because another node may own the root by then. */
    private <T> T whileOpen(Call<T> call) throws IOException, StorageException {
        long held = closing.readLock();
        try {
            requireOpen();
            return call.run();
        } finally {
            closing.unlockRead(held);
        }
    }

    /** Runs a system call that needs {@code directory}, and repeats it once if a permanent directory was missing. */
    private <T> T inDirectory(String directory, Call<T> call) throws IOException, StorageException {
        try {
            return whileOpen(call);
        } catch (NoSuchFileException e) {
            if (!Names.PERMANENT.contains(directory)) {
                throw e;
            }
            if (isFree(directory)) { // another thread may have been faster
                recreate(directory);
            }
            return whileOpen(call);
        }
    }

    private void recreate(String directory) throws StorageException {
        requireRoot();
        unsyncedDirectories.incrementAndGet();
        makeDirectory(directory);
        sync(Names.OWN);
        unsyncedDirectories.decrementAndGet();
    }

    /** Runs a system call that gives {@code name} to an existing file; see {@link #read}. */
    private void giveName(String file, String name, Call<Path> call) throws IOException, StorageException {
        StampedLock naming = namingLock(name);
        inDirectory(Names.directoryOf(name), () -> {
            if (isPublic(name)) {
                grant(place(file));
            }
            long held = naming.writeLock();
            try {
                return call.run();
            } finally {
                naming.unlockWrite(held);
            }
        });
    }

    private @Nullable Reader openAndStat(Path path) throws StorageException {
        try {
            requireOpen();
            if (!seen(path).isFile()) {
                // Opening a pipe would block until another program writes to it.
                return null;
            }
            SharedReads channel = new SharedReads(path);
            Seen seen = null;
            try {
                seen = seen(path);
            } finally {
                if (seen == null || !seen.isFile()) {
                    Closer.closeQuietly(channel);
                }
            }
            return seen.isFile() ? new LocalReader(this, path, channel, seen.stamp()) : null;
        } catch (IOException e) {
            if (isMissing(e)) {
                return null;
            }
            throw failed("open " + path, e, 0);
        }
    }

    @Override
    public Writer write(String name) throws StorageException {
        Path path = place(name);
        requireRoot();
        if (name.startsWith(Names.PARTIAL)) {
            requireInodeFor(name);
        }
        try {
            FileChannel channel = inDirectory(Names.directoryOf(name), () -> FileChannel.open(path, CREATING));
            return new LocalWriter(name, path, channel, 0);
        } catch (FileAlreadyExistsException e) {
            return writeAgain(name, path);
        } catch (IOException e) {
            throw creationFailed("open " + path, e);
        }
    }

    /** Opens an existing file. Only this rare case has to read the file's length. */
    private Writer writeAgain(String name, Path path) throws StorageException {
        try {
            FileChannel channel = whileOpen(() -> FileChannel.open(path, WRITING));
            return new LocalWriter(name, path, channel, channel.size());
        } catch (IOException e) {
            throw failed("open " + path, e, 1);
        }
    }

    @Override
    public void link(String name, String other) throws StorageException {
        try {
            giveName(name, other, () -> Files.createLink(place(other), place(name)));
        } catch (NoSuchFileException | FileAlreadyExistsException e) {
            throw failed("link " + name + " to " + other, e, 0);
        } catch (IOException | UnsupportedOperationException e) {
            // If both names can be reached, the file belongs to another user (Linux's protected_hardlinks), or the file
            // system has no hard links.
            StorageException failure =
                    failed("link " + name + " to " + other, e instanceof IOException io ? io : new IOException(e), 1);
            throw failure.kind() == StorageException.Kind.NO_ROOM || stat(name) == null || stat(other) != null
                    ? failure
                    : new StorageException(StorageException.Kind.NO_LINKS, String.valueOf(failure.getMessage()), e);
        }
    }

    @Override
    public Path resolveOutside(Path target) throws StorageException {
        Path absolute = target.toAbsolutePath();
        Path above = Objects.requireNonNullElse(absolute.getParent(), absolute);
        try {
            Path real = above.toRealPath();
            BasicFileAttributes seen = Files.readAttributes(real, BasicFileAttributes.class);
            if (seen.isDirectory() && FileIdentity.of(real, seen).device() != identity.device()) {
                throw noLinks(absolute, new IOException(real + " is on another file system"));
            }
            return real.resolve(Objects.requireNonNullElse(absolute.getFileName(), real));
        } catch (NoSuchFileException e) {
            throw new StorageException(above + " does not exist: create this directory first", e);
        } catch (IOException e) {
            throw new StorageException(
                    "Cannot create " + absolute + ": " + reason(e) + ". The node's user must be able to write there",
                    e);
        }
    }

    @Override
    public void show(Map<String, String> links, Path directory, Set<String> created) throws StorageException {
        Path target = directory.toAbsolutePath().normalize();
        boolean made = !created.add("");
        boolean whole = false;
        try {
            requireOpen();
            Path above = Objects.requireNonNull(target.getParent(), "the directory above")
                    .toRealPath();
            if (above.startsWith(root)) {
                throw new StorageException("A view cannot be inside the storage root " + root
                        + ", which has only registered files: choose a directory outside");
            }
            if (!made) {
                Files.createDirectory(target);
                made = true;
            }
            for (Map.Entry<String, String> each : links.entrySet()) {
                Files.createLink(Trees.createParents(target, each.getKey(), created), place(each.getValue()));
            }
            whole = true;
        } catch (FileAlreadyExistsException e) {
            throw new StorageException(
                    made ? Trees.twin(e.getFile()) : target + " exists already: a view needs a new directory", e);
        } catch (NoSuchFileException e) {
            throw new StorageException(
                    e.getFile() + " does not exist: "
                            + (made ? "the files of a view must be on this node" : "create this directory first"),
                    e);
        } catch (IOException e) {
            if (isFull(1, e)) {
                throw new StorageException(
                        StorageException.Kind.NO_ROOM, "Cannot create " + target + ", because its disk is full", e);
            }
            throw made
                    ? noLinks(target, e)
                    : new StorageException(
                            "Cannot create " + target + ": " + reason(e)
                                    + ". The node's user must be able to write there",
                            e);
        } catch (UnsupportedOperationException e) {
            throw noLinks(target, e);
        } finally {
            if (made && !whole) {
                Trees.deleteUnfinishedView(target);
            }
        }
    }

    /** See {@link Reader#link}. Java cannot link an open file, so the stamp is compared before and after the link. */
    private boolean linkOutside(Path source, FileStamp stamp, Path target) throws StorageException {
        Path directory = Objects.requireNonNullElse(target.getParent(), target);
        try {
            requireOpen();
            if (directory.toRealPath().startsWith(root)) {
                throw new StorageException("The link " + target + " cannot be inside the storage root " + root
                        + ", which has only registered files: choose a path outside");
            }
            if (!seen(source).stamp().equals(stamp)) {
                return false;
            }
            Files.createLink(target, source);
            if (!seen(target).stamp().equals(stamp)) {
                Files.delete(target);
                return false;
            }
            return true;
        } catch (FileAlreadyExistsException e) {
            throw new StorageException(target + " exists already: delete it, or choose another path", e);
        } catch (NoSuchFileException e) {
            if (Files.isDirectory(directory)) {
                return false;
            }
            throw new StorageException(directory + " does not exist: create this directory first", e);
        } catch (IOException e) {
            if (isFull(1, e)) {
                throw new StorageException(
                        StorageException.Kind.NO_ROOM, "Cannot create " + target + ", because its disk is full", e);
            }
            throw Files.isDirectory(directory) && Files.isWritable(directory)
                    ? noLinks(directory, e)
                    : new StorageException("Cannot create " + target + ": " + reason(e), e);
        } catch (UnsupportedOperationException e) {
            throw noLinks(directory, e);
        }
    }

    private StorageException noLinks(Path target, Exception cause) {
        return new StorageException(
                StorageException.Kind.NO_LINKS,
                "The files in " + root + " cannot be linked into " + target
                        + ": both must be on the same mount of a file system with hard links, and have the same owner",
                cause);
    }

    /** The free space counts too, because {@link Shortages} cannot know every text. */
    private boolean isFull(long bytesNeeded, IOException failure) {
        try {
            return Shortages.isOfSpace(failure) || store.getUsableSpace() < bytesNeeded;
        } catch (IOException e) {
            failure.addSuppressed(e);
            return false;
        }
    }

    @Override
    public void rename(String name, String other) throws StorageException {
        try {
            giveName(name, other, () -> Files.move(place(name), place(other), StandardCopyOption.ATOMIC_MOVE));
        } catch (IOException e) {
            throw failed("rename " + name + " to " + other, e, 1);
        }
    }

    @Override
    public boolean delete(String name) throws StorageException {
        try {
            // File.delete saves a stat, but names no reason for a failure.
            return whileOpen(() -> place(name).toFile().delete() || Files.deleteIfExists(place(name)));
        } catch (DirectoryNotEmptyException e) {
            return false;
        } catch (IOException e) {
            throw failed("delete " + name, e, 0);
        }
    }

    @Override
    public void makeDirectory(String name) throws StorageException {
        if (isPublic(name)) {
            requireInodeFor(name);
        }
        try {
            inDirectory(Names.directoryOf(name), () -> Files.createDirectory(place(name)));
        } catch (FileAlreadyExistsException e) {
            if (!Files.isDirectory(place(name), LinkOption.NOFOLLOW_LINKS)) {
                throw failed("make the directory " + name, e, 0);
            }
        } catch (IOException e) {
            throw creationFailed("make the directory " + name, e);
        }
        if (isPublic(name)) {
            grant(place(name));
        }
    }

    @Override
    public void sync(String name) throws StorageException {
        sync(name, true);
    }

    @Override
    public void syncBytes(String name) throws StorageException {
        sync(name, false);
    }

    /** Uses a separate channel that an interrupt does not close. Otherwise an fsync error could get lost. */
    private void sync(String name, boolean withTimes) throws StorageException {
        try (AsynchronousFileChannel channel =
                inDirectory(name, () -> AsynchronousFileChannel.open(place(name), StandardOpenOption.READ))) {
            channel.force(withTimes);
        } catch (IOException e) {
            throw failed("fsync " + name, e, 0);
        }
        // The names in a directory are durable only if the directory is, which another thread may just have created.
        if (unsyncedDirectories.get() > 0 && Names.PERMANENT.contains(name)) {
            sync(Names.OWN);
        }
    }

    @Override
    public Space space() throws StorageException {
        try {
            return new Space(store.getUsableSpace(), store.getTotalSpace());
        } catch (IOException e) {
            throw failed("read the free space of " + root, e, 0);
        }
    }

    /** @param bytesNeeded above 0 if the step needs disk space, so that a full disk may be the cause */
    private StorageException failed(String what, IOException cause, long bytesNeeded) {
        String message = "Cannot " + what + ": " + reason(cause);
        if (cause instanceof ClosedByInterruptException || cause instanceof InterruptedIOException) {
            return new StorageException(StorageException.Kind.INTERRUPTED, "Cannot " + what + ": interrupted", cause);
        }
        return bytesNeeded > 0 && isFull(bytesNeeded + FULL_MARGIN_BYTES, cause)
                ? new StorageException(StorageException.Kind.NO_ROOM, message, cause)
                : new StorageException(message, cause);
    }

    private static String reason(IOException cause) {
        String reason = cause instanceof FileSystemException failure ? failure.getReason() : null;
        return reason == null ? cause.toString() : reason;
    }

    /** Waits for the running changes of names, and releases the root. Later calls fail. Idempotent. */
    @Override
    public void close() {
        inodes.remove(this);
        closed = true;
        closing.unlockWrite(closing.writeLock());
        lock.close();
    }

    @Override
    public String toString() {
        return "storage " + root;
    }

    /** A positional read or write of a channel. */
    private interface Transfer {
        int run(ByteBuffer bytes, long position) throws IOException;
    }

    /** Transfers at most {@link #HEAP_PIECE_BYTES} of a heap buffer, or all of a direct one. */
    private static int transferPiece(Transfer transfer, ByteBuffer bytes, long position) throws IOException {
        if (bytes.isDirect() || bytes.remaining() <= HEAP_PIECE_BYTES) {
            return transfer.run(bytes, position);
        }
        int count = transfer.run(bytes.slice(bytes.position(), HEAP_PIECE_BYTES), position);
        bytes.position(bytes.position() + Math.max(0, count));
        return count;
    }

    private static int readInPieces(Transfer read, ByteBuffer target, long position) throws IOException {
        int total = 0;
        int count;
        do {
            count = transferPiece(read, target, position + total);
            total += Math.max(0, count);
        } while (count == HEAP_PIECE_BYTES && target.hasRemaining());
        return total > 0 ? total : count;
    }

    private record LocalReader(LocalDisk disk, Path path, SharedReads channel, FileStamp stamp) implements Reader {

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            try {
                return readInPieces(channel::read, target, position);
            } catch (IOException e) {
                throw disk.failed("read " + path, e, 0);
            }
        }

        @Override
        public boolean link(Path target) throws StorageException {
            return disk.linkOutside(path, stamp, target.toAbsolutePath());
        }

        @Override
        public void close() {
            Closer.closeQuietly(channel);
        }
    }

    private final class LocalWriter implements Writer {
        private final String name;
        private final Path path;
        private final FileChannel channel;
        private long length;
        /** Buffers the latest chunks, which may not have been written yet. */
        private @Nullable DirectAppends direct;

        private boolean mayBeDirect = DirectAppends.isUsefulOn(store.type());
        /** The bytes before this offset go through the page cache. */
        private long cachedBytes = DirectAppends.CACHED_BYTES;

        LocalWriter(String name, Path path, FileChannel channel, long length) {
            this.name = name;
            this.path = path;
            this.channel = channel;
            this.length = length;
        }

        @Override
        public long length() {
            return length;
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            endDirect();
            try {
                return readInPieces(channel::read, target, position);
            } catch (IOException e) {
                throw failed("read " + path, e, 0);
            }
        }

        @Override
        public void write(ByteBuffer bytes, long position) throws StorageException {
            requireOpen();
            endDirect();
            long at = position;
            try {
                while (bytes.hasRemaining()) {
                    at += transferPiece(channel::write, bytes, at);
                    length = Math.max(length, at);
                }
            } catch (IOException e) {
                throw failed("write " + path, e, bytes.remaining());
            }
        }

        @Override
        public void append(ByteBuffer... parts) throws StorageException {
            requireOpen();
            if (appendedDirectly(parts)) {
                return;
            }
            endDirect();
            if (parts.length == 1) {
                write(parts[0], length); // needs no seek
                return;
            }
            long end = length + PartialFile.remaining(parts);
            try {
                channel.position(length);
                while (length < end) {
                    length += channel.write(parts);
                }
            } catch (IOException e) {
                throw failed("write " + path, e, end - length);
            }
        }

        @Override
        public void bypassCache() {
            cachedBytes = 0;
        }

        @Override
        public void useCache() {
            mayBeDirect = false;
        }

        /** Returns false if these bytes must go through the page cache. */
        private boolean appendedDirectly(ByteBuffer... parts) throws StorageException {
            long bytes = PartialFile.remaining(parts);
            if (!mayBeDirect || length < cachedBytes || !DirectAppends.isFor(length, bytes) || !channel.isOpen()) {
                return false;
            }
            try {
                if (direct == null) {
                    direct = whileOpen(() -> Optional.ofNullable(DirectAppends.open(path, length)))
                            .orElse(null);
                }
                if (direct == null) {
                    return false;
                }
                direct.append(parts);
                length += bytes;
                return true;
            } catch (IOException e) {
                mayBeDirect = false;
                endDirect(); // throws if a write has failed
                return false;
            }
        }

        /**
         * Waits until all appended chunks are written. If a write has failed, resets the length to the offset of that
         * write.
         */
        private void endDirect() throws StorageException {
            DirectAppends ending = direct;
            direct = null;
            if (ending != null) {
                try {
                    ending.finish();
                } catch (IOException e) {
                    long lostBytes = length - ending.writtenLength();
                    length = ending.writtenLength();
                    throw failed("write " + path, e, lostBytes);
                }
            }
        }

        @Override
        public void truncate(long newLength) throws StorageException {
            requireOpen();
            endDirect();
            try {
                channel.truncate(newLength);
                length = Math.min(length, newLength);
            } catch (IOException e) {
                throw failed("truncate " + path, e, 0);
            }
        }

        /** A large file is synced without interruption, because repeating the work would take long. */
        @Override
        public FileStamp sync() throws StorageException {
            requireOpen();
            endDirect();
            try {
                if (length > INTERRUPTIBLE_BYTES) {
                    LocalDisk.this.sync(name);
                } else {
                    channel.force(true);
                }
                return seen(path).stamp();
            } catch (IOException e) {
                throw failed("fsync " + path, e, 0);
            }
        }

        @Override
        public void close() {
            Closer.closeQuietly(this::endDirect); // the next writer finds a shorter file
            Closer.closeQuietly(channel);
        }
    }
}
