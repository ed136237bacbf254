package io.filereplication.node.backup;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.View;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.disk.DurableFiles;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.gson.JsonElement;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.apache.ratis.thirdparty.com.google.gson.JsonParseException;
import org.apache.ratis.thirdparty.com.google.gson.JsonParser;
import org.jspecify.annotations.Nullable;

/**
 * A directory with the files of one log index, and the list of their entries.
 *
 * <pre>
 *   /backups/2026-12-24T18-59-53Z/sales/a.csv                 the files, under their paths
 *   /backups/2026-12-24T18-59-53Z/.filereplication/files      the list
 *   /backups/2026-12-25T18-59-53Z.unfinished/                 is being written, or was interrupted
 *
 *   {"format":1,"files":1,"bytes":7,"log_index":12}           the first line of the list
 *   {"path":"sales/a.csv","size_bytes":7, ...}                one line for each file, like 'ls --json'
 * </pre>
 *
 * <p>{@code log_index} is missing in the backups of older builds, and in a local backup that is not the manifest at one index.
 * The directory gets its name when everything in it is durable.
 *
 * @param directory the backup
 * @param files its entries
 */
public record Backup(Path directory, List<FileEntry> files) {
    private static final int FORMAT = 1;
    private static final String UNFINISHED = ".unfinished";
    private static final String TIME = "\\d{4}-\\d\\d-\\d\\dT\\d\\d-\\d\\d-\\d\\dZ";
    /** The name of a complete backup. A directory with another name, such as a copy, is never the newest backup. */
    private static final Pattern COMPLETE = Pattern.compile(TIME);

    /** The name of an interrupted backup. Nothing else is ever deleted in the directory of the backups. */
    private static final Pattern INTERRUPTED = Pattern.compile(TIME + "\\.unfinished");

    static final String LIST = FilePath.RESERVED_SEGMENT + "/files";

    public Backup {
        files = List.copyOf(files);
    }

    /** The directory of a backup that is being written. */
    static Path unfinished(Path backups, String name) {
        return backups.resolve(name + UNFINISHED);
    }

    /** The interrupted backups. Call this only while holding the lock of the directory. */
    static List<Path> unfinished(Path backups) throws IOException {
        try (Stream<Path> all = Files.list(backups)) {
            return all.filter(each -> isNamed(INTERRUPTED, each)).toList();
        }
    }

    private static boolean isNamed(Pattern pattern, Path backup) {
        return pattern.matcher(String.valueOf(backup.getFileName())).matches();
    }

    /** Writes the list, makes all names in {@code unfinished} durable, and then gives the directory its name. */
    static Path finish(Path unfinished, View view) throws IOException {
        List<FileEntry> files = view.files();
        Files.createDirectories(unfinished.resolve(FilePath.RESERVED_SEGMENT));
        Path list = unfinished.resolve(LIST);
        try (BufferedWriter out = Files.newBufferedWriter(list)) {
            Map<String, Object> head = new LinkedHashMap<>();
            head.put("format", FORMAT);
            head.put("files", files.size());
            head.put("bytes", files.stream().mapToLong(FileEntry::sizeBytes).sum());
            if (view.logIndex() >= 0) {
                head.put("log_index", view.logIndex());
            }
            out.write(Json.text(head));
            out.newLine();
            for (FileEntry file : files) {
                out.write(Json.text(json(file)));
                out.newLine();
            }
        }
        DurableFiles.LOCAL.sync(list);
        try (Stream<Path> all = Files.walk(unfinished)) {
            for (Path directory : all.filter(Files::isDirectory).toList()) {
                DurableFiles.LOCAL.sync(directory);
            }
        }
        String name = unfinished.toString();
        Path finished = Path.of(name.substring(0, name.length() - UNFINISHED.length()));
        Files.move(unfinished, finished);
        DurableFiles.LOCAL.sync(Objects.requireNonNull(finished.toAbsolutePath().getParent()));
        return finished;
    }

    /** Returns the fields of an entry, as {@code --json} prints them. */
    public static Map<String, Object> json(FileEntry entry) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("path", entry.path().value());
        json.put("size_bytes", entry.sizeBytes());
        json.put("sha256", entry.sha256().hex());
        json.put("origin", entry.originNodeId().value());
        json.put("created_at", entry.createdAt().toString());
        json.put("attributes", entry.attributes().asMap());
        json.put("version", entry.contentLsn().toString());
        json.put("lsn", entry.lsn().toString());
        return json;
    }

    /** Returns the newest complete backup in {@code backups}, or null if there is none. */
    public static @Nullable Backup newest(Path backups) throws IOException, CommandFailure {
        List<Path> complete;
        try (Stream<Path> all = Files.list(backups)) {
            complete = all.filter(each -> isNamed(COMPLETE, each) && Files.isRegularFile(each.resolve(LIST)))
                    .sorted(Comparator.reverseOrder())
                    .toList();
        } catch (NoSuchFileException e) {
            return null;
        }
        return complete.isEmpty() ? null : read(complete.get(0));
    }

    /** Returns the backup {@code directory}, or the newest one in it. */
    public static Backup find(Path directory) throws IOException, CommandFailure {
        if (directory.toAbsolutePath().normalize().toString().endsWith(UNFINISHED)) {
            throw new CommandFailure(
                    ExitCode.USAGE, directory + " is a backup that was interrupted: name another one, or its parent");
        }
        Backup found = Files.isRegularFile(directory.resolve(LIST)) ? read(directory) : newest(directory);
        if (found == null) {
            throw new CommandFailure(ExitCode.USAGE, "There is no backup in " + directory + ": name another directory");
        }
        return found;
    }

    private static Backup read(Path directory) throws IOException, CommandFailure {
        List<FileEntry> files = new ArrayList<>();
        try (BufferedReader lines = Files.newBufferedReader(directory.resolve(LIST))) {
            String first = lines.readLine();
            JsonObject head = first == null
                    ? new JsonObject()
                    : JsonParser.parseString(first).getAsJsonObject();
            if (head.has("format") && head.get("format").getAsInt() > FORMAT) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "A newer build has written " + directory + ": use the command line of that build");
            }
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                files.add(entry(JsonParser.parseString(line).getAsJsonObject()));
            }
            if (!head.has("files") || head.get("files").getAsInt() != files.size()) {
                throw new IllegalArgumentException("it ends early");
            }
        } catch (JsonParseException
                | IllegalArgumentException
                | IllegalStateException
                | UnsupportedOperationException
                | DateTimeException
                | CharacterCodingException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The list " + directory.resolve(LIST)
                            + " is damaged: use another backup, or put the files with 'put -r'",
                    e);
        }
        return new Backup(directory, files);
    }

    private static FileEntry entry(JsonObject json) {
        Map<String, String> attributes = new TreeMap<>();
        for (Map.Entry<String, JsonElement> each :
                field(json, "attributes").getAsJsonObject().entrySet()) {
            attributes.put(each.getKey(), each.getValue().getAsString());
        }
        return new FileEntry(
                FilePath.of(field(json, "path").getAsString()),
                Sha256.parse(field(json, "sha256").getAsString()),
                field(json, "size_bytes").getAsLong(),
                NodeId.of(field(json, "origin").getAsString()),
                Instant.parse(field(json, "created_at").getAsString()),
                Attributes.of(attributes),
                lsn(field(json, "version").getAsString()),
                lsn(field(json, "lsn").getAsString()));
    }

    private static JsonElement field(JsonObject json, String name) {
        JsonElement value = json.get(name);
        if (value == null) {
            throw new IllegalArgumentException("a file has no " + name);
        }
        return value;
    }

    private static Lsn lsn(String text) {
        int dot = text.indexOf('.');
        if (dot < 0) {
            throw new IllegalArgumentException(text + " is no version");
        }
        return new Lsn(Long.parseLong(text.substring(0, dot)), Integer.parseInt(text.substring(dot + 1)));
    }
}
