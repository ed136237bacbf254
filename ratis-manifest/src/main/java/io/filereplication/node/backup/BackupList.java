package io.filereplication.node.backup;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.disk.DurableFiles;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.CharsetDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.Map;
import java.util.TreeMap;
import org.apache.ratis.thirdparty.com.google.gson.JsonElement;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.apache.ratis.thirdparty.com.google.gson.JsonParseException;
import org.apache.ratis.thirdparty.com.google.gson.JsonParser;
import org.apache.ratis.util.function.CheckedFunction;
import org.jspecify.annotations.Nullable;

/**
 * Writes the list of a backup, and reads it one entry at a time, so that its size does not matter. Not thread-safe.
 *
 * <pre>
 *   .filereplication/files
 *     {"format":1,"files":1,"bytes":7,"log_index":12,"excluded":0,"history":"5f0c..."}     see {@link Backup}
 *     {"path":"sales/a.csv","size_bytes":7, ...}          one line for each file, in path order, like 'ls --json'
 *   .filereplication/files.sha256                         the list's digest, as sha256sum writes it;
 *                                                         older builds have none
 * </pre>
 *
 * <p>The list of a backup of a prefix has the field {@code prefix} and format 2, which older builds reject. They would
 * take it for a backup of all files.
 */
public final class BackupList implements AutoCloseable {
    static final String FILE = FilePath.RESERVED_SEGMENT + "/files";
    static final String DIGEST = FILE + ".sha256";

    private static final int FORMAT = 1;
    private static final int FORMAT_WITH_PREFIX = 2;
    private static final long MAX_FILES = 100_000_000;
    /** Twice the longest path and attributes with every character escaped. */
    private static final int MAX_LINE_BYTES = 64 << 10;

    private static final int DIGEST_CHARS = 64;

    final Backup backup;
    private final Path directory;
    private final InputStream in;
    private final MessageDigest digest = Sha256.newDigest();
    private final CharsetDecoder utf8 = StandardCharsets.UTF_8.newDecoder();
    private final byte[] buffer = new byte[MAX_LINE_BYTES];
    private int start;
    private int end;
    private long lines;
    private @Nullable FilePath last;
    private boolean hasEnded;

    private BackupList(Path directory, InputStream in) throws IOException, CommandFailure {
        this.directory = directory;
        this.in = in;
        Backup head = parseLine(this::head);
        if (head == null) {
            throw damaged("it is empty", null);
        }
        this.backup = head;
    }

    /** Returns true if {@code directory} has a list, which may be damaged. */
    static boolean isIn(Path directory) {
        return Files.isRegularFile(directory.resolve(FILE));
    }

    /** Opens the list of the backup {@code directory}, and reads its first line. */
    static BackupList open(Path directory) throws IOException, CommandFailure {
        InputStream in = Files.newInputStream(directory.resolve(FILE));
        try {
            return new BackupList(directory, in);
        } catch (IOException | CommandFailure | RuntimeException e) {
            in.close();
            throw e;
        }
    }

    /** Writes the list into the directory of {@code backup}. The bytes are durable on return, the names are not. */
    public static void write(Backup backup, Iterable<FileEntry> entries) throws IOException {
        Files.createDirectory(backup.directory().resolve(FilePath.RESERVED_SEGMENT)); // fails if it has a twin
        Json head = Json.of("format", backup.prefix().isEmpty() ? FORMAT : FORMAT_WITH_PREFIX)
                .put("files", backup.files())
                .put("bytes", backup.bytes())
                .putIf(backup.logIndex() >= 0, "log_index", backup.logIndex())
                .put("excluded", backup.excluded())
                .put("history", backup.history())
                .putIf(!backup.prefix().isEmpty(), "prefix", backup.prefix());
        Path list = backup.directory().resolve(FILE);
        MessageDigest digest = Sha256.newDigest();
        try (OutputStream out = new BufferedOutputStream(new DigestOutputStream(Files.newOutputStream(list), digest))) {
            writeLine(head, out);
            for (FileEntry entry : entries) {
                writeLine(Json.of(entry), out);
            }
            out.flush();
            DurableFiles.LOCAL.sync(list);
        }
        DurableFiles.LOCAL.sync(Files.writeString(
                backup.directory().resolve(DIGEST), Sha256.of(digest.digest()).hex() + "  files\n"));
    }

    private static void writeLine(Json json, OutputStream out) throws IOException {
        out.write(json.toString().getBytes(StandardCharsets.UTF_8));
        out.write('\n');
    }

    /**
     * Returns the next entry in path order, or null after the last one. Some damage shows only at the end, so read the
     * list once to its end before you act on it.
     */
    public @Nullable FileEntry next() throws IOException, CommandFailure {
        if (hasEnded) {
            return null;
        }
        FileEntry entry = parseLine(BackupList::entry);
        if (entry == null) {
            hasEnded = true;
            requireComplete();
            return null;
        }
        if (lines - 1 > backup.files()) {
            throw damaged("it has more than the " + backup.files() + " files that its first line names", null);
        }
        if ((last != null && last.compareTo(entry.path()) >= 0) || !entry.path().startsWith(backup.prefix())) {
            throw damaged("the path in line " + lines + " does not belong there", null);
        }
        last = entry.path();
        return entry;
    }

    private void requireComplete() throws IOException, CommandFailure {
        if (lines - 1 != backup.files()) {
            throw damaged("it ends after " + (lines - 1) + " of " + backup.files() + " files", null);
        }
        try (InputStream stored = Files.newInputStream(directory.resolve(DIGEST))) {
            String expected = new String(stored.readNBytes(DIGEST_CHARS), StandardCharsets.US_ASCII);
            if (!expected.equals(Sha256.of(digest.digest()).hex())) {
                throw damaged("it does not have the SHA-256 in " + DIGEST, null);
            }
        } catch (NoSuchFileException e) {
            // An older build has written the backup.
        }
    }

    private <T> @Nullable T parseLine(CheckedFunction<JsonObject, T, CommandFailure> parser)
            throws IOException, CommandFailure {
        try {
            String line = readLine();
            return line == null
                    ? null
                    : parser.apply(JsonParser.parseString(line).getAsJsonObject());
        } catch (JsonParseException
                | IllegalArgumentException
                | IllegalStateException
                | UnsupportedOperationException
                | DateTimeException
                | ArithmeticException
                | CharacterCodingException e) {
            throw damaged("line " + lines + " cannot be read", e);
        }
    }

    private @Nullable String readLine() throws IOException, CommandFailure {
        int length = 0;
        while (start + length < end || fill()) {
            if (buffer[start + length] == '\n') {
                return take(length + 1);
            }
            length++;
        }
        return length == 0 ? null : take(length);
    }

    private String take(int length) throws CharacterCodingException {
        lines++;
        start += length;
        return utf8.decode(ByteBuffer.wrap(buffer, start - length, length)).toString();
    }

    /**
     * Moves the unfinished line to the beginning of the buffer, and reads more. Returns false at the end of the file.
     */
    private boolean fill() throws IOException, CommandFailure {
        System.arraycopy(buffer, start, buffer, 0, end - start);
        end -= start;
        start = 0;
        if (end == buffer.length) {
            throw damaged("line " + (lines + 1) + " is longer than the limit of " + MAX_LINE_BYTES + " bytes", null);
        }
        int read = in.readNBytes(buffer, end, buffer.length - end);
        digest.update(buffer, end, read);
        end += read;
        return read > 0;
    }

    private CommandFailure damaged(String reason, @Nullable Exception cause) {
        return ExitCode.FAILED.because(
                "The list " + directory.resolve(FILE) + " is damaged, because " + reason
                        + ": use another backup, or put the files with 'fr put -r'",
                cause);
    }

    @Override
    public void close() throws IOException {
        in.close();
    }

    private Backup head(JsonObject json) throws CommandFailure {
        long format = number(json, "format", FORMAT);
        if (format > FORMAT_WITH_PREFIX) {
            throw ExitCode.USAGE.because(
                    "A newer release has written " + directory + ": use the command line of that release");
        }
        long files = field(json, "files").getAsLong();
        if (files < 0 || files > MAX_FILES) {
            throw damaged("it names " + files + " files, and the limit is " + MAX_FILES, null);
        }
        return new Backup(
                directory,
                format == FORMAT_WITH_PREFIX || json.has("prefix")
                        ? field(json, "prefix").getAsString()
                        : "",
                files,
                number(json, "bytes", 0),
                number(json, "log_index", -1),
                number(json, "excluded", -1),
                json.has("history") ? json.get("history").getAsString() : "");
    }

    private static long number(JsonObject json, String name, long otherwise) {
        return json.has(name) ? json.get(name).getAsLong() : otherwise;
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
            throw new IllegalArgumentException("the line has no " + name);
        }
        return value;
    }

    private static Lsn lsn(String text) {
        int dot = text.indexOf('.');
        if (dot < 0) {
            throw new IllegalArgumentException(text + " is not a log position");
        }
        return new Lsn(Long.parseLong(text.substring(0, dot)), Integer.parseInt(text.substring(dot + 1)));
    }
}
