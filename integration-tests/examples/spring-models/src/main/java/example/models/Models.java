package example.models;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.scheduling.annotation.Scheduled;

/**
 * Stores the versions of the model, and keeps the current one loaded. An attribute of the empty file {@code current}
 * names the version to serve, whose files are in {@code models/VERSION/}. A version can be deleted and uploaded again,
 * so only the digests of its files identify a model.
 *
 * <p>This class reads with {@code get}, {@code list} and {@code open}. A view would need a quorum after a restart, and
 * would show a rollback only after the files of every earlier upload had arrived.
 */
class Models {
    private static final Logger LOG = LoggerFactory.getLogger(Models.class);
    private static final FilePath CURRENT = FilePath.of("current");

    private final FileReplication files;
    /** A local file that names the loaded version, in case this node restarts before the next one has arrived. */
    private final Path note;

    /** The versions that have caused a warning, which is not repeated twice a second. */
    private final Set<String> invalidVersions = new HashSet<>();

    private volatile Loaded loaded;

    private record Loaded(Model model, List<Sha256> digests) {
        boolean is(String version, Stored stored) {
            return model.version().equals(version) && digests.equals(stored.digests());
        }
    }

    private record Stored(FileEntry words, FileEntry weights) {
        List<Sha256> digests() {
            return List.of(words.sha256(), weights.sha256());
        }
    }

    Models(FileReplication files, Path note) {
        this.files = files;
        this.note = note;
    }

    Optional<Model> loaded() {
        return Optional.ofNullable(loaded).map(Loaded::model);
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
        if (find(version).isEmpty()) {
            throw new NoSuchElementException("There is no version " + version);
        }
        try (FileChange change = files.change()) {
            commitAsCurrent(change, version);
        }
    }

    private void commitAsCurrent(FileChange change, String version) throws Exception {
        change.write(CURRENT, Attributes.of(Map.of("version", version)), out -> {})
                .commit();
        reload(); // so that the caller's next request gets this version
    }

    /** Never waits for a file, so a rollback can overtake a version that is still arriving. */
    @Scheduled(fixedDelay = 500)
    synchronized void reload() throws IOException, StorageException {
        FileEntry current = files.get(CURRENT);
        if (current != null) {
            loadIfLocal(current.attributes().asMap().getOrDefault("version", ""));
        }
        if (loaded == null && Files.exists(note) && Files.size(note) > 0) {
            loadIfLocal(Files.readString(note));
        }
        if (loaded != null && isUploadedAgain(loaded.model().version())) {
            loaded = null; // the deleted model must not be served under the name of the new one
        }
    }

    private boolean isUploadedAgain(String version) {
        return find(version).filter(stored -> !loaded.is(version, stored)).isPresent();
    }

    private void loadIfLocal(String version) throws IOException, StorageException {
        try {
            Stored stored = find(version).orElse(null);
            if (stored == null || (loaded != null && loaded.is(version, stored))) {
                return;
            }
            try (InputStream words = files.open(stored.words()).newInputStream();
                    InputStream weights = files.open(stored.weights()).newInputStream()) {
                loaded = new Loaded(
                        Model.parse(version, words.readAllBytes(), weights.readAllBytes()), stored.digests());
                Files.writeString(note, version);
            }
        } catch (FileNotLocalException | FileNotRegisteredException e) {
            // This node keeps its model until it has both files.
        } catch (IllegalArgumentException e) { // Another program, such as fr, has written these files.
            if (invalidVersions.add(version)) {
                LOG.warn(
                        "The file 'current' names the unusable version '{}' ({}): use PUT /current/VERSION",
                        version,
                        e.getMessage());
            }
        }
    }

    /** One listing shows one moment, so both entries belong to the same upload. */
    private Optional<Stored> find(String version) {
        FilePath words = path(version, "words");
        Map<FilePath, FileEntry> entries = files.list(words.parent().value() + "/", null, Integer.MAX_VALUE).stream()
                .collect(Collectors.toMap(FileEntry::path, entry -> entry));
        Stored stored = new Stored(entries.get(words), entries.get(path(version, "weights")));
        return stored.words() == null || stored.weights() == null ? Optional.empty() : Optional.of(stored);
    }

    private static FilePath path(String version, String name) {
        if (!version.matches("\\w[\\w.-]{0,63}")) {
            throw new IllegalArgumentException("Name the version with up to 64 letters, digits, '.', '_' and '-'");
        }
        return FilePath.of("models/" + version + "/" + name);
    }
}
