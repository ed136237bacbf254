package example.values;

import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeoutException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;

/**
 * A key-value store on Ratis that keeps each value in a replicated file. The log and {@link LargeValueStateMachine}
 * have only the paths, which have the form {@code values/<epoch>/<UUID>}. "Keep large values in files" in
 * docs/embedding.md explains the rules.
 *
 * <p>Thread-safe. Each method works on any member.
 */
final class LargeValueStore {
    /** A sweep knows only the keys of its own group, so no other group may put files into this directory. */
    private static final String DIRECTORY = "values/";

    private static final Pattern OWN_PATH = Pattern.compile(DIRECTORY + "([0-9]{1,18})/[0-9a-f-]{36}");
    private static final int FILES_PER_CHANGE = 1_000;

    private final FileReplication files;
    private final LargeValueStateMachine state;
    private final RaftClient client;

    /** {@code files} and {@code state} belong to this member. {@code client} is a client of the state's group. */
    LargeValueStore(FileReplication files, LargeValueStateMachine state, RaftClient client) {
        this.files = files;
        this.state = state;
        this.client = client;
    }

    /** Stores a value. After an exception, the entry may still be committed, so only a sweep may delete its file. */
    void put(String key, Path value) throws IOException, StorageException, InterruptedException {
        FilePath path;
        do {
            path = FilePath.of(DIRECTORY + epoch() + "/" + UUID.randomUUID());
            files.put(path, value);
        } while (!assign(key, path));
    }

    /** Commits the entry of a file. Returns false if a sweep has ended the file's epoch, and may delete the file. */
    boolean assign(String key, FilePath path) throws IOException {
        return Boolean.parseBoolean(commit("put " + epochOf(path) + " " + path.value() + " " + key));
    }

    void delete(String key) throws IOException {
        commit("delete " + key);
    }

    /** Opens the value of a key, or returns null if the key has none. */
    OpenFile get(String key, Duration timeout) throws IOException, StorageException, InterruptedException {
        String path = lookUp(key);
        while (!path.isEmpty()) {
            try {
                return open(FilePath.of(path), timeout);
            } catch (FileNotRegisteredException e) {
                String newer = lookUp(key); // A sweep has deleted the file if the key has changed meanwhile.
                if (newer.equals(path)) {
                    throw e;
                }
                path = newer;
            }
        }
        return null;
    }

    /** Goes through the log, because a leader that is cut off answers Ratis's reads from its old state. */
    private String lookUp(String key) throws IOException {
        return commit("get " + key);
    }

    private OpenFile open(FilePath path, Duration timeout) throws IOException, StorageException, InterruptedException {
        try {
            return files.open(path); // A path never gets other bytes, so a local copy is always right.
        } catch (FileNotRegisteredException | FileNotLocalException e) {
            return files.openCurrent(path, timeout);
        }
    }

    /**
     * Deletes the files of replaced and deleted values, and those of writers that have crashed. Each put that is
     * running must start again, so leave more time between two sweeps than the slowest put takes. A sweep trusts this
     * member's state: a key that it lacks loses its value on all members.
     *
     * @throws TimeoutException if this member still lags after {@code timeout}. Nothing was deleted
     */
    void sweep(Duration timeout) throws IOException, StorageException, InterruptedException, TimeoutException {
        long epoch = Long.parseLong(commit("fence"));
        Set<String> named = state.awaitPaths(epoch, timeout);
        // If this member's list lags, the next sweep finds the remaining files.
        List<FileEntry> page = files.list(DIRECTORY, null, FILES_PER_CHANGE);
        while (!page.isEmpty()) {
            try (FileChange change = files.change()) {
                for (FileEntry file : page) {
                    if (epochOf(file.path()) < epoch
                            && !named.contains(file.path().value())) {
                        change.delete(file.path());
                    }
                }
                change.commit();
            }
            page = files.list(DIRECTORY, page.get(page.size() - 1).path(), FILES_PER_CHANGE);
        }
    }

    /** A foreign name, such as {@code values/.keep}, has an epoch that never ends. */
    private static long epochOf(FilePath path) {
        Matcher own = OWN_PATH.matcher(path.value());
        return own.matches() ? Long.parseLong(own.group(1)) : Long.MAX_VALUE;
    }

    private String commit(String entry) throws IOException {
        return text(client.io().send(Message.valueOf(entry)));
    }

    /** An outdated result is harmless, because the put is then rejected and starts again. */
    private String epoch() throws IOException {
        return text(client.io().sendReadOnly(Message.valueOf("epoch")));
    }

    private static String text(RaftClientReply reply) throws IOException {
        if (!reply.isSuccess()) {
            throw reply.getException();
        }
        return reply.getMessage().getContent().toStringUtf8();
    }
}
