package io.filereplication.compatibility;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.TreeSet;

/**
 * A list of what programs, scripts and dashboards use, as the released build had it. The lists and the signatures of
 * the API are in {@code src/test/resources/released}. {@code -Dreleased.update} writes them for a new release.
 */
public final class ReleasedList {
    static final Path DIRECTORY = Path.of("src", "test", "resources", "released");

    private ReleasedList() {}

    static boolean isUpdate() {
        return System.getProperty("released.update") != null;
    }

    /** Checks that {@code present} has every line of the released list {@code name}. More lines are fine. */
    public static void assertStillHasAll(String name, Collection<String> present) throws IOException {
        Path file = DIRECTORY.resolve(name);
        List<String> missing = new ArrayList<>(Files.readAllLines(file));
        assertThat(missing).isNotEmpty();
        missing.removeAll(present);
        assertThat(missing)
                .as(
                        "Programs, scripts or dashboards use these lines of %s, which have changed or are gone. Restore them"
                                + " unless the break is deliberate. docs/internals/releases.md, 'Backward compatibility', has the rules",
                        name)
                .isEmpty();
        if (isUpdate()) {
            Files.write(file, new TreeSet<>(present));
        }
    }
}
