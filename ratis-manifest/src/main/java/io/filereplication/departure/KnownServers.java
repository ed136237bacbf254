package io.filereplication.departure;

import io.filereplication.disk.DurableFiles;
import io.filereplication.setup.FileGroupDirectories;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Properties;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The last known members of an application's group and of its file group, as one server stores them:
 *
 * <pre>
 * state=SERVING
 * index=17
 * address.n1=n1.example\:6001
 * admin.n1=
 * </pre>
 *
 * @param index the log index of the oldest configuration of the application's group whose members still matter
 */
public record KnownServers(State state, long index, List<RaftPeer> servers) {
    /** The state of a server that has stored nothing. */
    public static final KnownServers NONE = new KnownServers(State.UNUSED, -1, List.of());

    private static final Logger LOG = LoggerFactory.getLogger(KnownServers.class);
    private static final String ADDRESS = "address.";
    private static final String ADMIN = "admin.";

    /** This server's part in the file group. */
    public enum State {
        /** The server opens the file group after each start, even without the application's group. */
        SERVING,
        /** The server opens the file group only if the application's group returns, or if another server recalls it. */
        UNUSED
    }

    public KnownServers {
        servers = servers.stream().distinct().toList();
    }

    /**
     * Returns nothing if this server knows nothing of the group. If the file is missing, as after release 0.6.0, or if
     * it is damaged, the members come from the file group's log.
     */
    public static Optional<KnownServers> read(FileGroupDirectories directories) throws IOException {
        Path file = directories.membersFile();
        try (InputStream in = Files.newInputStream(file)) {
            Properties stored = new Properties();
            stored.load(in);
            return Optional.of(parse(stored));
        } catch (NoSuchFileException | IllegalArgumentException e) {
            LOG.debug("{} is missing or damaged", file, e);
            return directories.hasLog() ? Optional.of(NONE.with(directories.membersInLog())) : Optional.empty();
        }
    }

    private static KnownServers parse(Properties stored) {
        List<RaftPeer> servers = new ArrayList<>();
        for (String key : stored.stringPropertyNames()) {
            if (key.startsWith(ADDRESS)) {
                String id = key.substring(ADDRESS.length());
                servers.add(RaftPeer.newBuilder()
                        .setId(id)
                        .setAddress(stored.getProperty(key))
                        .setAdminAddress(stored.getProperty(ADMIN + id, ""))
                        .build());
            }
        }
        State state = State.valueOf(stored.getProperty("state", ""));
        return new KnownServers(state, Long.parseLong(stored.getProperty("index", "")), servers);
    }

    /** Replaces the file. It is durable on return. */
    public void write(Path file) throws IOException {
        DurableFiles.LOCAL.replace(file, ".new", out -> toProperties().store(out, null));
    }

    private Properties toProperties() {
        Properties stored = new Properties();
        stored.setProperty("state", state.name());
        stored.setProperty("index", Long.toString(index));
        for (RaftPeer server : servers) {
            stored.setProperty(ADDRESS + server.getId(), Objects.requireNonNullElse(server.getAddress(), ""));
            stored.setProperty(ADMIN + server.getId(), Objects.requireNonNullElse(server.getAdminAddress(), ""));
        }
        return stored;
    }

    /** Unlike {@link #equals}, this method compares the addresses of the servers, and ignores their order. */
    public boolean isSame(KnownServers other) {
        return toProperties().equals(other.toProperties());
    }

    /** Returns a copy that also has these servers, with their addresses. */
    public KnownServers with(Collection<RaftPeer> more) {
        return new KnownServers(
                state, index, Stream.concat(more.stream(), servers.stream()).toList());
    }

    public KnownServers in(State next) {
        return new KnownServers(next, index, servers);
    }
}
