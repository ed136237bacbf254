package io.filereplication.manifest;

import io.filereplication.NodeId;
import io.filereplication.disk.DurableFiles;
import io.filereplication.ids.MemberName;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Properties;
import org.jspecify.annotations.Nullable;

/**
 * The member to which a Raft log belongs. Ratis opens a log under any id, but a copy of another member's log lacks
 * entries that this node has acknowledged, so its vote could elect a leader without them.
 *
 * <p>The file {@code current/owner} has the name and the id as Java properties. The id alone would not suffice, because
 * a generated id is copied with the directory. The file lies beside the segments, because each release moves it away
 * with them when it replaces the log.
 *
 * <p>An empty log has no owner. Each method blocks.
 */
public record LogOwner(MemberName name, NodeId id) {
    private static final String FILE = "current/owner";

    /** Returns an owner whose id is its name. */
    public static LogOwner of(NodeId id) {
        return new LogOwner(new MemberName(id.value()), id);
    }

    /** Durably stores this owner in a Raft directory whose log is not empty, unless that log has an owner. */
    public void claim(Path directory) throws IOException {
        if (stored(directory) == null) {
            Properties values = new Properties();
            values.setProperty("name", name.value());
            values.setProperty("id", id.value());
            DurableFiles.LOCAL.replace(directory.resolve(FILE), ".tmp", out -> values.store(out, null));
        }
    }

    /** Returns null if the file is missing or damaged. */
    public static @Nullable LogOwner stored(Path directory) throws IOException {
        try (InputStream in = Files.newInputStream(directory.resolve(FILE))) {
            Properties values = new Properties();
            values.load(in);
            String name = values.getProperty("name");
            String id = values.getProperty("id");
            return name == null || id == null ? null : new LogOwner(new MemberName(name), NodeId.of(id));
        } catch (NoSuchFileException | IllegalArgumentException e) {
            return null;
        }
    }

    /** Deletes the owner that an empty log has kept from its lost entries. */
    public static void release(Path directory) throws IOException {
        Files.delete(directory.resolve(FILE));
    }

    @Override
    public String toString() {
        return name.value().equals(id.value()) ? name.value() : name + " (id " + id + ")";
    }
}
