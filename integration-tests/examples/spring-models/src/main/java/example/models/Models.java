package example.models;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.Optional;
import org.springframework.scheduling.annotation.Scheduled;

/**
 * Stores the versions of the model, and keeps the current one loaded. The files in {@code models/VERSION/} never
 * change, and an attribute of the empty file {@code current} names the version to serve.
 *
 * <p>This class reads with {@code get} and {@code open}. A view would need a quorum after a restart, and would show a
 * rollback only after the files of every earlier upload had arrived.
 */
class Models {
    private static final FilePath CURRENT = FilePath.of("current");

    private final FileReplication files;
    /** A local file that names the loaded version, in case this node restarts before the next one has arrived. */
    private final Path note;

    private volatile Model loaded;

    Models(FileReplication files, Path note) {
        this.files = files;
        this.note = note;
    }

    Optional<Model> loaded() {
        return Optional.ofNullable(loaded);
    }

    boolean isEmpty() {
        return files.get(CURRENT) == null;
    }

    /** Stores a new version and makes it current, in one atomic change. Conflicts if the version exists. */
    void upload(String version, byte[] words, byte[] weights) throws Exception {
        Model.parse(version, words, weights); // an invalid model must not reach the other nodes
        try (FileChange change = files.change()) {
            change.write(path(version, "words"), Attributes.NONE, out -> out.write(words));
            change.write(path(version, "weights"), Attributes.NONE, out -> out.write(weights));
            change.expect(path(version, "words"), null);
            commitAsCurrent(change, version);
        }
    }

    /** Makes a stored version current, for example to roll back. */
    void activate(String version) throws Exception {
        files.awaitCurrent().get(); // another node may just have stored the version
        if (files.get(path(version, "words")) == null) {
            throw new NoSuchElementException("There is no version " + version);
        }
        try (FileChange change = files.change()) {
            commitAsCurrent(change, version);
        }
    }

    private static void commitAsCurrent(FileChange change, String version) throws Exception {
        change.write(CURRENT, Attributes.of(Map.of("version", version)), out -> {})
                .commit();
    }

    /** Never waits for a file, so a rollback can overtake a version that is still arriving. */
    @Scheduled(fixedDelay = 500)
    void reload() throws IOException, StorageException {
        FileEntry current = files.get(CURRENT);
        if (current != null) {
            loadIfLocal(current.attributes().asMap().get("version"));
        }
        if (loaded == null && Files.exists(note) && Files.size(note) > 0) {
            loadIfLocal(Files.readString(note));
        }
    }

    private void loadIfLocal(String version) throws IOException, StorageException {
        if (loaded != null && loaded.version().equals(version)) {
            return;
        }
        try (OpenFile words = files.open(path(version, "words"));
                OpenFile weights = files.open(path(version, "weights"))) {
            loaded = Model.parse(version, read(words), read(weights));
            Files.writeString(note, version);
        } catch (FileNotLocalException | FileNotRegisteredException e) {
            // This node keeps its model until it has both files.
        }
    }

    private static byte[] read(OpenFile file) throws IOException, StorageException {
        ByteBuffer bytes = ByteBuffer.allocate(Math.toIntExact(file.sizeBytes()));
        while (bytes.hasRemaining()) {
            if (file.read(bytes, bytes.position()) < 0) {
                throw new EOFException(file.path() + " was truncated");
            }
        }
        return bytes.array();
    }

    private static FilePath path(String version, String name) {
        if (!version.matches("\\w[\\w.-]{0,63}")) {
            throw new IllegalArgumentException("Name the version with up to 64 letters, digits, '.', '_' and '-'");
        }
        return FilePath.of("models/" + version + "/" + name);
    }
}
