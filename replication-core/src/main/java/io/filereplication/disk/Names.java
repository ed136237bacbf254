package io.filereplication.disk;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** The names of the store's own files and directories. */
public final class Names {
    public static final String OWN = FilePath.RESERVED_SEGMENT;
    public static final String PARTIAL = OWN + "/partial";
    public static final String KEPT = OWN + "/kept";
    public static final String TRASH = OWN + "/trash";
    public static final String REMOVALS = OWN + "/removals";
    public static final String DIGESTS = OWN + "/digests";
    public static final String CHECKSUMS = OWN + "/checksums";
    static final String RESERVE = OWN + "/reserve";
    public static final String SNAPSHOT_FILES = OWN + "/files";
    public static final String SNAPSHOT_LISTS = OWN + "/lists";
    /** The directories that a store expects even while they are empty. */
    static final Set<String> PERMANENT =
            Set.of(PARTIAL, KEPT, TRASH, REMOVALS, DIGESTS, CHECKSUMS, SNAPSHOT_FILES, SNAPSHOT_LISTS);
    /** Prefix of the registered files that stand for the buckets and folders of S3. */
    public static final String S3_MARKERS = ".s3-markers/";
    /** Prefix of the parts of S3's multipart uploads. */
    public static final String S3_PARTS = FilePath.HIDDEN_PREFIX + "s3/parts/";
    /**
     * Prefix of a kept file that another program wrote. Such a file was in the way of a registered one, and is deleted
     * only if the two are equal.
     */
    public static final String FOREIGN = "foreign-";

    private static final int PATH_DIGITS = 16;
    /** See {@link #of(FilePath, Sha256)}. */
    private static final String CONTENT = "[0-9a-f]{64}-[0-9a-f]{16}";

    private static final Pattern IN_PARTIAL = Pattern.compile(CONTENT + "|(put|copy)-[0-9]+");
    private static final Pattern IN_KEPT = Pattern.compile(CONTENT + "|" + FOREIGN + ".*");
    private static final Pattern WITH_SUCCESSOR = Pattern.compile(FOREIGN + "([0-9a-f]{64})-.*");
    private static final Pattern IN_DIGESTS = Pattern.compile("[0-9a-f]{64}");

    /**
     * Cache of recent names, because each step between the queue and the switch computes the same name. Needs no lock:
     * the elements are immutable, and an evicted one is recomputed.
     */
    private static final @Nullable Named[] RECENT = new Named[4_096];

    private record Named(FilePath path, Sha256 sha256, String name) {}

    private Names() {}

    /**
     * The name of a content of {@code path} in {@code kept/} and {@code partial/}. Includes a hash of the path, so that
     * two paths never share a file, even with equal contents. Otherwise the first path would take the file, and the
     * second would get none.
     */
    public static String of(FilePath path, Sha256 sha256) {
        int slot = Math.floorMod(path.hashCode() ^ sha256.hashCode(), RECENT.length);
        Named recent = RECENT[slot];
        if (recent != null && recent.path.equals(path) && recent.sha256.equals(sha256)) {
            return recent.name;
        }
        byte[] digest = Sha256.newDigest().digest(path.toUtf8());
        String name = sha256.hex() + "-" + HexFormat.of().formatHex(digest, 0, PATH_DIGITS / 2);
        RECENT[slot] = new Named(path, sha256, name);
        return name;
    }

    /** The name of the entry's content in {@code kept/} and {@code partial/}. */
    public static String of(FileEntry entry) {
        return of(entry.path(), entry.sha256());
    }

    /**
     * The name of a foreign file in {@code kept/}.
     *
     * @param successor the digest of the registered file that takes its path, or null if the two cannot be equal
     */
    public static String ofForeign(long inode, @Nullable Sha256 successor) {
        return FOREIGN + (successor == null ? "" : successor.hex() + "-") + Long.toHexString(inode);
    }

    /** Returns the digest that {@link #ofForeign} has put into the name, or null. */
    public static @Nullable Sha256 successorOf(String name) {
        Matcher matcher = WITH_SUCCESSOR.matcher(name);
        return matcher.matches() ? Sha256.parse(matcher.group(1)) : null;
    }

    /**
     * Returns true if {@code name} matches the names that the store creates in {@code directory}. The store ignores
     * other files, such as copies that an operator made.
     */
    public static boolean isOwn(String directory, String name) {
        Pattern own = switch (directory) {
            case PARTIAL -> IN_PARTIAL;
            case KEPT -> IN_KEPT;
            case DIGESTS, CHECKSUMS -> IN_DIGESTS;
            default -> throw new IllegalArgumentException("Not a directory of the store: " + directory);
        };
        return own.matcher(name).matches();
    }

    public static String inPartial(String name) {
        return PARTIAL + "/" + name;
    }

    public static String inKept(String name) {
        return KEPT + "/" + name;
    }

    /** All directories above {@code path}. The last one is the root. */
    public static List<String> directoriesOf(FilePath path) {
        List<String> directories = new ArrayList<>();
        String directory = path.value();
        while (!directory.isEmpty()) {
            directory = directoryOf(directory);
            directories.add(directory);
        }
        return directories;
    }

    /** The directory that contains {@code name}. */
    public static String directoryOf(String name) {
        return name.substring(0, Math.max(0, name.lastIndexOf('/')));
    }

    /** Returns false for the files that no user would restore: hidden files, and empty markers of S3. */
    public static boolean isForTrash(FileEntry file) {
        return !file.path().isHidden() && !(file.sizeBytes() == 0 && file.path().startsWith(S3_MARKERS));
    }
}
