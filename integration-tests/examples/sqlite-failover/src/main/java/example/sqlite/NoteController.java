package example.sqlite;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.failover.sqlite.Sql;
import io.filereplication.failover.sqlite.SqliteDatabase;
import io.filereplication.plugin.FileReplicationNode;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PutMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** Each instance serves all requests, so any load balancer will do. */
@RestController
record NoteController(FileReplicationNode node, SqliteDatabase database) {
    private static final int MAX_NOTE_BYTES = 100_000;

    @PutMapping("/notes/{name}")
    ResponseEntity<String> put(@PathVariable String name, InputStream body) throws Exception {
        byte[] text = body.readNBytes(MAX_NOTE_BYTES + 1);
        if (text.length > MAX_NOTE_BYTES) {
            return ResponseEntity.status(413).body("Send at most " + MAX_NOTE_BYTES + " bytes\n");
        }
        database.submit(Sql.of("REPLACE INTO notes (name, text) VALUES (?, ?)", name, new String(text, UTF_8)));
        return ResponseEntity.ok("stored\n");
    }

    @GetMapping("/notes/{name}")
    ResponseEntity<Map<String, Object>> get(@PathVariable String name) throws Exception {
        var rows = query(jdbc -> jdbc.queryForList("SELECT * FROM notes WHERE name = ?", name));
        return ResponseEntity.of(rows.stream().findAny());
    }

    @GetMapping(value = "/notes", produces = "text/plain")
    String list(@RequestParam(defaultValue = "") String after) throws Exception {
        String page = "SELECT name FROM notes WHERE name > ? ORDER BY name LIMIT 1000";
        List<String> names = query(jdbc -> jdbc.queryForList(page, String.class, after));
        return String.join("\n", names);
    }

    private <R> R query(Function<JdbcTemplate, R> work) throws Exception {
        return database.query(
                connection -> work.apply(new JdbcTemplate(new SingleConnectionDataSource(connection, true))));
    }

    @GetMapping("/ready")
    ResponseEntity<String> ready() {
        return ResponseEntity.status(node.group().fullyCaughtUp() ? 200 : 503)
                .body(node.group().isLeader() ? "leader\n" : "follower\n");
    }

    /** There is no quorum, or the outcome is unknown. A client can repeat each request of this service. */
    @ExceptionHandler
    ResponseEntity<String> unavailable(IOException e) {
        return ResponseEntity.status(503).body(e.getMessage() + "\n");
    }
}
