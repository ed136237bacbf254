package io.filereplication.failover;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.CommandPort;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.disk.Trees;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The place of one writer: its paths among the replicated files, its address, and its directory on this machine.
 *
 * @param prefix ends with a slash
 * @param address null if the program has none
 */
record Instance(
        FileReplication files,
        String prefix,
        FilePath token,
        @Nullable String address,
        Path directory) {
    private static final String ADDRESS = "address";

    Instance {
        var _ = claim(address); // rejects a long address
    }

    private static Attributes claim(@Nullable String address) {
        return address == null ? Attributes.NONE : Attributes.of(Map.of(ADDRESS, address));
    }

    /** Names this instance in the log, and to the fake. */
    String name() {
        return address == null ? directory.toString() : address;
    }

    boolean isLeader() {
        return files.leadership().isLeader(name());
    }

    CommandPort port() {
        return files.leadership().commands();
    }

    /** Makes this writer known to its node. Idempotent. */
    void announce(CommandPort.Receiver receiver) {
        files.leadership().addWriter(prefix);
        port().addReceiver(name(), prefix, receiver);
    }

    void withdraw(CommandPort.Receiver receiver) {
        port().removeReceiver(name(), prefix, receiver);
        files.leadership().removeWriter(prefix);
    }

    @Nullable
    FileEntry currentToken() {
        return files.get(token);
    }

    Optional<String> lastWriter() {
        return Optional.ofNullable(currentToken())
                .map(present -> present.attributes().asMap().get(ADDRESS));
    }

    /** Returns a new token, or null if another writer has replaced {@code present} first. */
    @Nullable
    FileEntry replaceToken(@Nullable FileEntry present) throws IOException, StorageException, InterruptedException {
        byte[] unique = UUID.randomUUID().toString().getBytes(UTF_8);
        try (FileChange change = files.change()) {
            change.write(token, claim(address), out -> out.write(unique));
            return change.expect(token, present).commit().getFirst();
        } catch (ChangeRefusedException e) {
            if (Objects.equals(currentToken(), present)) {
                throw e;
            }
            return null;
        }
    }

    List<FileEntry> registered() {
        return files.list(prefix, null, Integer.MAX_VALUE);
    }

    String nameOf(FileEntry file) {
        return file.path().value().substring(prefix.length());
    }

    Path work() {
        return directory.resolve("writer-engine");
    }

    /** The parent of the engine's scratch directory, because RocksDB creates another directory beside that one. */
    Path temporary() {
        return directory.resolve("writer-checkpoint");
    }

    void clear() throws IOException {
        Trees.delete(work());
        Trees.delete(temporary());
    }

    OneWriter.NotWriterException notWriter() {
        return new OneWriter.NotWriterException(
                prefix, lastWriter().filter(other -> !other.equals(address)).orElse(null));
    }

    ChangeRefusedException closed() {
        return new ChangeRefusedException(
                ChangeRefusedException.Reason.CLOSED, "The writer of " + prefix + " is closed", Map.of());
    }
}
