package io.filereplication.failover.sqlite;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.security.DigestInputStream;
import java.security.MessageDigest;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.apache.ratis.thirdparty.com.google.gson.JsonParser;

/** Turns a database file or a backup into a checked base with a new name. It only reads its source. */
final class Import {
    /** The list of a backup, as {@code BackupList} writes it. */
    private static final String LIST = FilePath.RESERVED_SEGMENT + "/files";
    /** SQLite may need the last two to find the committed state of the first. */
    private static final List<String> SUFFIXES = List.of("", "-wal", "-journal");

    private Import() {}

    /** Writes the base into the empty directory {@code target}. */
    static void prepare(Path source, String name, Path target) throws IOException, SQLException {
        Copy copy = new Copy(target.resolve(Checkpoint.nameAfter("", Checkpoint.BASE)));
        Path real = source.toRealPath();
        if (Files.isRegularFile(real)) {
            copyDatabase(real, copy.file);
        } else {
            copy.advance(checkpointOf(Files.exists(real.resolve(LIST)) ? real.resolve(name) : real));
        }
        try (Connection connection = copy.connect()) {
            requireIntact(connection);
            Copy.checkpoint(connection, "TRUNCATE");
        }
        Files.deleteIfExists(Path.of(copy.file + "-journal")); // SQLite leaves one that has no transaction
    }

    private static void requireIntact(Connection connection) throws IOException, SQLException {
        try (Statement statement = connection.createStatement()) {
            // SQLite takes an empty file for a database.
            if (statement.executeQuery("SELECT count(*) FROM sqlite_schema").getLong(1) == 0) {
                throw new IOException("It has no table, so a restore would delete the database");
            }
            String finding = statement.executeQuery("PRAGMA integrity_check(1)").getString(1);
            if (!finding.equals("ok")) {
                throw new IOException("It is damaged: " + finding);
            }
        }
    }

    private static void copyDatabase(Path source, Path target) throws IOException {
        Map<String, FileTime> before = modificationTimes(source);
        for (String suffix : before.keySet()) {
            try (InputStream in = Files.newInputStream(Path.of(source + suffix))) {
                Files.copy(in, Path.of(target + suffix)); // a copy of the path could be read-only
            }
        }
        if (!modificationTimes(source).equals(before)) {
            throw new IOException("A program is writing to it: stop that program, or import a copy from VACUUM INTO");
        }
    }

    private static Map<String, FileTime> modificationTimes(Path database) throws IOException {
        Map<String, FileTime> times = new HashMap<>();
        for (String suffix : SUFFIXES) {
            Path file = Path.of(database + suffix);
            if (Files.exists(file)) {
                times.put(suffix, Files.getLastModifiedTime(file));
            }
        }
        return times;
    }

    private static Checkpoint checkpointOf(Path directory) throws IOException {
        Path list = directory.resolveSibling(LIST);
        if (!Files.exists(list)) {
            Checkpoint view = Checkpoint.in(directory, (_, _) -> {}); // a view has no digests
            if (!view.names().stream().allMatch(Checkpoint.NAME.asMatchPredicate())) {
                throw new IOException("It has other files than those of a SqliteDatabase: name one backup,"
                        + " such as backups/2026-12-24T18-59-53Z, or a database file");
            }
            return view;
        }
        String prefix = directory.getFileName() + "/";
        SortedMap<String, Sha256> digests = readList(list, prefix);
        if (digests.isEmpty()) {
            throw new IOException("The backup has no files below " + prefix + ": use another backup");
        }
        return new Checkpoint(directory, List.copyOf(digests.keySet()), (name, found) -> {
            if (!found.equals(digests.get(name))) {
                throw new IOException(name + " does not have the SHA-256 in the backup's list: use another backup");
            }
        });
    }

    /** Only the list reveals that the last logs are missing, so it must be complete itself. */
    private static SortedMap<String, Sha256> readList(Path list, String prefix) throws IOException {
        SortedMap<String, Sha256> digests = new TreeMap<>();
        MessageDigest digest = Sha256.newDigest();
        try (var lines = new BufferedReader(
                new InputStreamReader(new DigestInputStream(Files.newInputStream(list), digest), UTF_8))) {
            var _ = lines.readLine(); // the totals
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                JsonObject file = JsonParser.parseString(line).getAsJsonObject();
                String path = file.get("path").getAsString();
                if (path.startsWith(prefix)) {
                    digests.put(
                            path.substring(prefix.length()),
                            Sha256.parse(file.get("sha256").getAsString()));
                }
            }
        } catch (RuntimeException e) {
            throw new IOException(list + " is damaged: use another backup", e);
        }
        if (!Files.readString(Path.of(list + ".sha256"))
                .startsWith(Sha256.of(digest.digest()).hex())) {
            throw new IOException(list + " is damaged: use another backup");
        }
        return digests;
    }
}
