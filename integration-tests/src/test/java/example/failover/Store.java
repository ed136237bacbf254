package example.failover;

import io.filereplication.FileReplication;
import java.nio.file.Path;
import java.util.List;

/**
 * One instance of a service that keeps a list of keys below {@code db/}. An append reads the length of the list, so a
 * lost update or a second application shows in the list.
 */
interface Store extends AutoCloseable {
    enum Engine {
        ROCKSDB,
        LUCENE,
        SQLITE;

        /** The fake knows the instance as {@code name}. */
        Store start(FileReplication files, String name, Path directory) throws Exception {
            return switch (this) {
                case ROCKSDB -> new EngineStore.Rocks(files, name, directory);
                case LUCENE -> new EngineStore.Lucene(files, name, directory);
                case SQLITE -> new SqliteStore(files, name, directory);
            };
        }
    }

    /** Appends the key of {@code request} in a callback, and returns its index in the list. */
    int write(Request request) throws Exception;

    /** Does the same with a command. */
    int submit(Request request) throws Exception;

    void restore(Path checkpoint) throws Exception;

    /** Reads the list as a reader of this instance does. */
    List<String> read() throws Exception;

    @Override
    void close();

    default Outcome handle(Request request) {
        return Outcome.of(() -> switch (request.way()) {
            case CALLBACK -> write(request);
            case SUBMIT -> submit(request);
            case READ -> read();
            case RESTORE -> {
                restore(Path.of(request.argument()));
                yield "restored";
            }
        });
    }
}
