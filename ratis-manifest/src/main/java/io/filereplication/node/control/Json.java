package io.filereplication.node.control;

import io.filereplication.FileEntry;
import java.util.LinkedHashMap;
import java.util.Map;
import org.apache.ratis.thirdparty.com.google.gson.Gson;
import org.apache.ratis.thirdparty.com.google.gson.GsonBuilder;
import org.apache.ratis.thirdparty.com.google.gson.JsonSerializer;
import org.jspecify.annotations.Nullable;

/**
 * A JSON object whose fields keep their order. A value is a string, a number, a boolean, null, a list, a map or another
 * such object.
 */
public final class Json {
    private static final Gson GSON = new GsonBuilder()
            .disableHtmlEscaping()
            .serializeNulls()
            .registerTypeAdapter(Json.class, (JsonSerializer<Json>) (json, type, gson) -> gson.serialize(json.fields))
            .create();

    private final Map<String, @Nullable Object> fields = new LinkedHashMap<>();

    /** Begins an object with its first field. */
    public static Json of(String name, @Nullable Object value) {
        return new Json().put(name, value);
    }

    /** Returns the fields of an entry, as {@code --json} prints them and as the list of a backup stores them. */
    public static Json of(FileEntry entry) {
        return of("path", entry.path().value())
                .put("size_bytes", entry.sizeBytes())
                .put("sha256", entry.sha256().hex())
                .put("origin", entry.originNodeId().value())
                .put("created_at", entry.createdAt().toString())
                .put("attributes", entry.attributes().asMap())
                .put("version", entry.contentLsn().toString())
                .put("lsn", entry.lsn().toString());
    }

    public Json put(String name, @Nullable Object value) {
        fields.put(name, value);
        return this;
    }

    public Json putIf(boolean isPresent, String name, @Nullable Object value) {
        return isPresent ? put(name, value) : this;
    }

    public Json putAll(Map<String, ?> more) {
        fields.putAll(more);
        return this;
    }

    /** Returns the object as JSON on one line. */
    @Override
    public String toString() {
        return GSON.toJson(fields);
    }
}
