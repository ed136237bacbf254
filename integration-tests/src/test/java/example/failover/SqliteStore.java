package example.failover;

import example.failover.Request.Behaviour;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.failover.sqlite.Sql;
import io.filereplication.failover.sqlite.SqliteDatabase;
import java.nio.file.Path;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;

/** A {@link Store} on the library's SQLite. A refusal also comes after the append, because SQLite rolls it back. */
final class SqliteStore implements Store {
    private static final String CREATE = "CREATE TABLE IF NOT EXISTS keys (position INTEGER PRIMARY KEY, key TEXT,"
            + " CONSTRAINT " + Request.PLANNED + " CHECK (position >= 0))";
    private static final String APPEND = "INSERT INTO keys VALUES ((SELECT count(*) FROM keys), ?) RETURNING position";
    private static final String VIOLATE = "INSERT INTO keys VALUES (-1, '')";

    private final SqliteDatabase db;

    SqliteStore(FileReplication files, String name, Path directory) throws StorageException {
        db = SqliteDatabase.open(files, "db", directory, name);
    }

    @Override
    public int write(Request request) throws Exception {
        return db.write(connection -> {
            Statement statement = connection.createStatement();
            statement.execute(CREATE);
            PreparedStatement append = connection.prepareStatement(APPEND);
            append.setString(1, request.argument());
            int index = append.executeQuery().getInt(1); // The result stays open, which must harm no other write.
            if (request.behaviour() == Behaviour.REFUSES) {
                statement.execute(VIOLATE);
            }
            if (request.behaviour() == Behaviour.THROWS) {
                throw new IllegalArgumentException(Request.PLANNED);
            }
            return index;
        });
    }

    @Override
    public int submit(Request request) throws Exception {
        String last = switch (request.behaviour()) {
            case VALID -> "SELECT 1";
            case REFUSES -> VIOLATE;
            case THROWS -> "INSERT OR ROLLBACK INTO keys VALUES (-1, '')"; // ends the transaction itself
        };
        List<Sql.Result> results = db.submit(Sql.of(CREATE), Sql.of(APPEND, request.argument()), Sql.of(last));
        return ((Long) results.get(1).rows().getFirst().getFirst()).intValue();
    }

    @Override
    public void restore(Path checkpoint) throws Exception {
        db.restore(checkpoint);
    }

    @Override
    public List<String> read() throws Exception {
        return db.query(connection -> {
            List<String> keys = new ArrayList<>();
            try (Statement statement = connection.createStatement();
                    ResultSet rows = statement.executeQuery("SELECT key FROM keys ORDER BY position")) {
                while (rows.next()) {
                    keys.add(rows.getString(1));
                }
            }
            return keys;
        });
    }

    @Override
    public void close() {
        db.close();
    }
}
