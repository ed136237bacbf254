package io.filereplication.write;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.disk.Names;
import io.filereplication.manifest.Manifest;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The rules by which every change and every command respects the data of the S3 endpoint.
 *
 * <p>The package {@code s3} defines the formats, in {@code Metadata}, {@code ObjectName} and {@code Upload}. The rules
 * are here because they also hold on nodes without an endpoint.
 */
public final class S3Files {
    /** Begins the paths of the parts of unfinished uploads. */
    public static final String PARTS = Names.S3_PARTS;

    private static final String MARKERS = Names.S3_MARKERS;
    private static final FilePath SERVED = FilePath.of(FilePath.HIDDEN_PREFIX + "s3/served");
    private static final Pattern DESCRIPTION = Pattern.compile("s3\\.(etag|z?\\d+)");
    private static final String TIME = "s3.time";
    private static final String ETAG = "s3.etag";
    /** Begins the ETag of a completed upload, in place of the digits of a SHA-256 that the endpoint does not know. */
    private static final String UNBOUND = "<sha256>";

    private S3Files() {}

    /**
     * Returns the path of the marker of a folder such as {@code sales/2026/}. The paths of its subfolders' markers
     * begin with it.
     */
    public static String marker(String folder) {
        return MARKERS + folder.replace("/", "/_");
    }

    /** Returns true if {@code path} stands for a bucket or a folder. */
    public static boolean isMarker(FilePath path) {
        return path.startsWith(MARKERS);
    }

    /** The reverse of {@link #marker}. */
    public static String folder(FilePath marker) {
        return marker.value().substring(MARKERS.length()).replace("/_", "/");
    }

    /**
     * Returns true if a put of the same bytes with {@code given} would change no attribute of {@code present}, except
     * its time.
     */
    public static boolean hasAttributes(FileEntry present, Attributes given) {
        Attributes registered = present.attributes();
        return registered.equals(given) || areEqualExceptTime(registered.asMap(), merged(registered, given));
    }

    /** Compares two sets of attributes without the time of an object, which never goes back. */
    public static boolean areEqualExceptTime(Map<String, String> first, Map<String, String> second) {
        Map<String, String> left = new HashMap<>(first);
        Map<String, String> right = new HashMap<>(second);
        left.remove(TIME);
        right.remove(TIME);
        return left.equals(right);
    }

    /**
     * Returns the attributes that {@code present} has after a put of the same bytes with {@code given}.
     *
     * @throws IllegalArgumentException if both kinds of attributes do not fit together
     */
    public static Attributes keep(FileEntry present, Attributes given) {
        try {
            return Attributes.of(merged(present.attributes(), given));
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    "The attributes of " + present.path() + " do not fit beside its S3 metadata (" + e.getMessage()
                            + "): give fewer attributes, or delete the file first",
                    e);
        }
    }

    private static Map<String, String> merged(Attributes registered, Attributes given) {
        Map<String, String> all = new HashMap<>(given.asMap());
        if (all.keySet().stream().noneMatch(DESCRIPTION.asMatchPredicate())) {
            registered.asMap().forEach((key, value) -> {
                if (DESCRIPTION.matcher(key).matches()) {
                    all.put(key, value);
                }
            });
        }
        if (time(registered) > time(given)) {
            all.put(TIME, Long.toString(time(registered)));
        }
        return all;
    }

    /**
     * Returns the attributes of a put with its ETag bound to {@code content}, or without the ETag if that describes the
     * replaced bytes. An ETag from before release 1.3.0 may be bound only to a size, so it would fit the new bytes too.
     *
     * @param source the entry that the put copies, moves or restores
     */
    static Attributes withOwnETag(
            Attributes given, Sha256 content, @Nullable FileEntry source, @Nullable FileEntry present) {
        String etag = given.asMap().get(ETAG);
        if (etag == null) {
            return given;
        }
        String digits = content.hex().substring(0, UNBOUND.length());
        if (etag.startsWith(digits) || hasETag(source, etag)) {
            return given;
        }
        Map<String, String> all = new HashMap<>(given.asMap());
        if (etag.startsWith(UNBOUND)) {
            all.put(ETAG, etag.replace(UNBOUND, digits));
        } else if (present != null && !present.sha256().equals(content) && hasETag(present, etag)) {
            all.remove(ETAG);
        }
        return Attributes.of(all);
    }

    private static boolean hasETag(@Nullable FileEntry entry, String etag) {
        return entry != null && etag.equals(entry.attributes().asMap().get(ETAG));
    }

    /**
     * Returns true if S3 clients use the group. Files of other groups never get a time, so their programs see no new
     * attribute.
     */
    static boolean isServed(Manifest manifest) {
        return manifest.get(SERVED) != null || !manifest.page(MARKERS, null, 1).isEmpty();
    }

    /**
     * Returns attributes with which the object's Last-Modified does not go back, because a cache would then keep the
     * old content. The time is an attribute, because a second time in each entry would need a new log format.
     *
     * @param present the entry that the put replaces
     * @param arrival the time of a move or a restore. Such a file is older than files that its path may have had before
     */
    static Attributes dated(
            FilePath path,
            Instant createdAt,
            Attributes given,
            @Nullable FileEntry present,
            @Nullable Instant arrival) {
        long earliest = Math.max(
                arrival == null ? 0 : arrival.toEpochMilli(),
                present == null ? 0 : lastModified(present.createdAt(), present.attributes()));
        if (lastModified(createdAt, given) / 1_000 >= earliest / 1_000
                || path.parent() == null
                || path.value().startsWith(".")) {
            return given;
        }
        Map<String, String> all = new HashMap<>(given.asMap());
        all.put(TIME, Long.toString(earliest));
        try {
            return Attributes.of(all);
        } catch (IllegalArgumentException e) {
            // A file with the maximum of attributes must stay movable and restorable.
            return given;
        }
    }

    private static long lastModified(Instant createdAt, Attributes attributes) {
        return Math.max(createdAt.toEpochMilli(), time(attributes));
    }

    private static long time(Attributes attributes) {
        String text = attributes.asMap().get(TIME);
        return text != null && text.matches("\\d{1,13}") ? Long.parseLong(text) : 0;
    }
}
