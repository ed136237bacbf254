package io.filereplication.operator;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.io.OutputStream;
import java.io.Serializable;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Sends objects between the campaign and a process that it has started: serializable ones, optionals, paths, positions
 * and entries. An object must not change once it is sent, because a repetition is only a reference. That keeps the many
 * samples of a manifest small. Thread-safe.
 */
final class Pipe {
    private final ObjectOutputStream out;

    /** Stands for a value that is not serializable. */
    private interface Recipe extends Serializable {
        Object make();
    }

    private record Replacement(Recipe recipe) implements Serializable {
        @SuppressWarnings("UnusedMethod") // Serialization calls it.
        private Object readResolve() {
            return recipe.make();
        }
    }

    Pipe(OutputStream stream) throws IOException {
        out = new ObjectOutputStream(new BufferedOutputStream(stream)) {
            {
                enableReplaceObject(true);
            }

            @Override
            protected Object replaceObject(Object value) {
                return recipe(value).<Object>map(Replacement::new).orElse(value);
            }
        };
        out.flush();
    }

    private static Optional<Recipe> recipe(Object value) {
        return switch (value) {
            case Optional<?> optional -> {
                Object content = optional.orElse(null);
                yield Optional.of(() -> Optional.ofNullable(content));
            }
            case FilePath path -> {
                String text = path.value();
                yield Optional.of(() -> FilePath.of(text));
            }
            case Lsn(long index, int ordinal) -> Optional.of(() -> new Lsn(index, ordinal));
            case FileEntry entry -> Optional.of(recipe(entry));
            case null, default -> Optional.empty();
        };
    }

    private static Recipe recipe(FileEntry entry) {
        FilePath path = entry.path();
        String digest = entry.sha256().hex();
        long size = entry.sizeBytes();
        String origin = entry.originNodeId().value();
        Instant created = entry.createdAt();
        Map<String, String> attributes = new HashMap<>(entry.attributes().asMap());
        Lsn content = entry.contentLsn();
        Lsn lsn = entry.lsn();
        return () -> new FileEntry(
                path, Sha256.parse(digest), size, NodeId.of(origin), created, Attributes.of(attributes), content, lsn);
    }

    /** When this returns, the receiver gets the message even if this process is killed. */
    synchronized void send(Object message) throws IOException {
        out.writeObject(message);
        out.flush();
    }

    /**
     * Passes each message to {@code receiver} until the stream ends or fails, and returns the exception that says so.
     */
    static Exception receive(InputStream stream, Consumer<Object> receiver) {
        try (ObjectInputStream in = new ObjectInputStream(stream)) {
            while (true) {
                receiver.accept(in.readObject());
            }
        } catch (IOException | ClassNotFoundException | RuntimeException e) {
            return e;
        }
    }
}
