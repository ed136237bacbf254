package io.filereplication.config;

import io.filereplication.FilePath;
import io.filereplication.disk.DurableFiles;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.RaftDirectory;
import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.SecureRandom;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * Finds the {@link MemberName} and the id of a node whose settings have no id. The node is the listed member with the
 * name of this machine. After the loss of its Raft log it generates a new id, and stores it beside the log, so that
 * both are lost together.
 *
 * <p>The first id is not random, because all members must bootstrap the group with the same ids.
 */
public final class Identity {

    private Identity() {}

    /** The names of this machine: {@code configured}, or else the variable {@code HOSTNAME}, or else the host name. */
    static Set<String> names(String configured) {
        String given = configured.isBlank() ? System.getenv("HOSTNAME") : configured;
        if (given != null && !given.isBlank()) {
            return Set.of(given);
        }
        try {
            return Set.of(InetAddress.getLocalHost().getHostName());
        } catch (UnknownHostException e) {
            return unresolved(e);
        }
    }

    /**
     * Java reveals a host name that does not resolve only in the message, as in "files-1: Name or service not known".
     */
    static Set<String> unresolved(UnknownHostException failure) {
        String message = String.valueOf(failure.getMessage());
        int end = message.indexOf(": ");
        return end > 0 ? Set.of(message.substring(0, end)) : Set.of();
    }

    /**
     * Returns the member whose host has one of these names, or else the member with such an id. Returns null if there
     * is none or more than one.
     */
    static @Nullable RaftPeer find(List<RaftPeer> peers, Set<String> names) {
        List<RaftPeer> found = peers.stream()
                .filter(peer -> names.stream().anyMatch(name -> isSame(RaftIds.host(peer.getAddress()), name)))
                .toList();
        if (found.isEmpty()) {
            found = peers.stream()
                    .filter(peer ->
                            names.stream().anyMatch(name -> isSame(peer.getId().toString(), name)))
                    .toList();
        }
        return found.size() == 1 ? found.get(0) : null;
    }

    /** Either name can have a domain that the other lacks. */
    private static boolean isSame(String one, String other) {
        String first = one.toLowerCase(Locale.ROOT) + ".";
        String second = other.toLowerCase(Locale.ROOT) + ".";
        return first.startsWith(second) || second.startsWith(first);
    }

    /** Returns the id that an earlier start has made, or null. {@code log} is the group's Raft directory. */
    static @Nullable String stored(Path log) throws IOException {
        Path file = log.resolve(RaftDirectory.GENERATED_ID);
        try {
            return Files.readString(file).strip();
        } catch (NoSuchFileException e) {
            return null;
        } catch (IOException e) {
            throw new IOException("This node's id cannot be read: " + Reasons.of(e), e);
        }
    }

    /**
     * Generates a new id after the loss of {@code lost}, and stores it durably. The rest of the old log moves to
     * {@code lost-<id>}. The node must be closed.
     */
    public static RaftPeerId renew(Path log, MemberName name, RaftPeerId lost) throws IOException {
        RaftPeerId id = name.newId(new SecureRandom());
        try {
            setAside(log, lost.toString());
            DurableFiles.LOCAL.replace(
                    log.resolve(RaftDirectory.GENERATED_ID),
                    ".new",
                    out -> out.write(id.toString().getBytes(StandardCharsets.UTF_8)));
            return id;
        } catch (IOException e) {
            throw new IOException("This node's new id cannot be written: " + Reasons.of(e), e);
        }
    }

    /** Durably deletes the generated id. The node must be closed. */
    public static void forget(Path log) throws IOException {
        Files.deleteIfExists(log.resolve(RaftDirectory.GENERATED_ID));
        DurableFiles.LOCAL.sync(log);
    }

    /** A crash in between leaves an empty log with the old id, which the next start detects as lost again. */
    private static void setAside(Path log, String lost) throws IOException {
        boolean hasEntries = Stream.of("current", "sm")
                .map(name -> log.resolve(name).toFile().list())
                .filter(Objects::nonNull)
                .flatMap(Stream::of)
                .anyMatch(name -> !name.startsWith("raft-meta") && !name.startsWith(RaftDirectory.REPLAY_MARKER));
        if (!hasEntries) {
            return;
        }
        Path aside = Files.createTempDirectory(log, "lost-" + lost.replace('/', '_') + "-");
        for (String name : List.of("current", "sm", FilePath.RESERVED_SEGMENT)) {
            if (Files.exists(log.resolve(name))) {
                Files.move(log.resolve(name), aside.resolve(name), StandardCopyOption.ATOMIC_MOVE);
            }
        }
        DurableFiles.LOCAL.syncAll(aside, log);
    }
}
