package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.cli.session.Spool;
import io.filereplication.node.control.CommandFailure;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.apache.ratis.thirdparty.com.google.protobuf.StringValue;
import org.jspecify.annotations.Nullable;

/** Collects directories, and lists their registered files without those in subdirectories. Not thread-safe. */
final class DirectoryLister implements AutoCloseable {
    /** The order of {@link #forEachFile}. */
    static final Comparator<FileLife> ORDER =
            Comparator.comparing(FileLife::directory).thenComparing(FileLife::path);

    private static final int PAGE = 1_000;
    private static final String LAST_NAME = Character.toString(Character.MAX_CODE_POINT);
    private static final Spool.Codec<String, StringValue> CODEC = new Spool.Codec<>(
            StringValue.parser(), StringValue::of, StringValue::getValue, name -> 60 + 2L * name.length());

    private final Spool<String> directories = Spool.sorted(CODEC, Comparator.naturalOrder());
    private @Nullable String lastAdded;

    /** Returns the directory of a path with its '/', or an empty string for the top level. */
    static String of(String path) {
        return path.substring(0, path.lastIndexOf('/') + 1);
    }

    void add(String directory) throws IOException {
        if (!directory.equals(lastAdded)) {
            directories.add(directory);
            lastAdded = directory;
        }
    }

    void forEachFile(ControlCommand command, Spool.Sink<FileLife> each) throws CommandFailure, IOException {
        if (directories.size() == 0) {
            return;
        }
        Spool.Cursor<String> sorted = directories.read();
        try (RegisteredFiles files = command.registeredFiles()) {
            String previous = null;
            for (String directory = sorted.next(); directory != null; directory = sorted.next()) {
                if (!directory.equals(previous)) {
                    list(directory, files, each);
                }
                previous = directory;
            }
        }
    }

    private static void list(String directory, RegisteredFiles files, Spool.Sink<FileLife> each)
            throws CommandFailure, IOException {
        FilePath after = null;
        do {
            List<FileEntry> page = new ArrayList<>();
            files.list(directory, after, PAGE, page::addAll);
            for (FileEntry entry : page) {
                if (of(entry.path().value()).equals(directory)) {
                    each.accept(FileLife.registered(entry));
                }
            }
            after = page.size() < PAGE
                    ? null
                    : skipSubdirectory(directory, page.get(PAGE - 1).path());
        } while (after != null);
    }

    /** Returns the path after which the listing continues, so that a large subdirectory costs only one page. */
    private static FilePath skipSubdirectory(String directory, FilePath last) {
        int slash = last.value().indexOf('/', directory.length());
        if (slash < 0) {
            return last;
        }
        String end = last.value().substring(0, slash + 1) + LAST_NAME;
        boolean isValid = end.getBytes(StandardCharsets.UTF_8).length <= FilePath.MAX_BYTES;
        return isValid && FilePath.of(end).compareTo(last) > 0 ? FilePath.of(end) : last;
    }

    @Override
    public void close() throws IOException {
        directories.close();
    }
}
