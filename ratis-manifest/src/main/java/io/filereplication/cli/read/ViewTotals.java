package io.filereplication.cli.read;

import io.filereplication.node.control.Json;
import java.util.Map;

/**
 * The log index of a view or backup, as the node reports it.
 *
 * @param logIndex negative if the files are not the manifest at one index
 * @param excluded the number of files that the node has left out
 */
public record ViewTotals(long logIndex, long excluded) {
    public static ViewTotals of(Map<String, Long> totals) {
        return new ViewTotals(totals.getOrDefault("log_index", -1L), totals.getOrDefault("excluded", 0L));
    }

    public boolean hasIndex() {
        return logIndex >= 0;
    }

    public Json addTo(Json json) {
        return json.putIf(hasIndex(), "log_index", logIndex).put("excluded", excluded);
    }

    /** The end of a sentence, such as ", at log index 12". */
    public String text() {
        String text = hasIndex() ? ", at log index " + logIndex : "";
        return excluded == 0
                ? text
                : text + ", without " + excluded
                        + (hasIndex() ? " that this node's filter excludes" : " that may be damaged");
    }
}
