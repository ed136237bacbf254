package io.filereplication.example;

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
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeoutException;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.jspecify.annotations.Nullable;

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
            path = FilePath.of(DIRECTORY + query("epoch") + "/" + UUID.randomUUID());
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
    @Nullable
    OpenFile get(String key, Duration timeout) throws IOException, StorageException, InterruptedException {
        String path = query("get " + key);
        while (!path.isEmpty()) {
            try {
                return open(FilePath.of(path), timeout);
            } catch (FileNotRegisteredException e) {
                String newer = query("get " + key); // A sweep has deleted the file if the key has changed meanwhile.
                if (newer.equals(path)) {
                    throw e;
                }
                path = newer;
            }
        }
        return null;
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
     * running must start again, so leave more time between two sweeps than the slowest put takes.
     *
     * @throws TimeoutException if this member still lags after {@code timeout}. Nothing was deleted
     */
    void sweep(Duration timeout) throws IOException, StorageException, InterruptedException, TimeoutException {
        long epoch = Long.parseLong(commit("fence"));
        Set<String> named = state.awaitPaths(epoch, timeout);
        // If this member's list lags, the next sweep finds the remaining files.
        for (FileEntry file : files.list(DIRECTORY, null, Integer.MAX_VALUE)) {
            if (epochOf(file.path()) < epoch && !named.contains(file.path().value())) {
                files.delete(file.path());
            }
        }
    }

    private static long epochOf(FilePath path) {
        return Long.parseLong(path.value().split("/", 3)[1]);
    }

    private String commit(String entry) throws IOException {
        return text(client.io().send(Message.valueOf(entry)));
    }

    private String query(String request) throws IOException {
        return text(client.io().sendReadOnly(Message.valueOf(request)));
    }

    private static String text(RaftClientReply reply) throws IOException {
        if (!reply.isSuccess()) {
            throw reply.getException();
        }
        return reply.getMessage().getContent().toStringUtf8();
    }
}
