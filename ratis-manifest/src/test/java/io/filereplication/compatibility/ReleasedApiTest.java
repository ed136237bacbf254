package io.filereplication.compatibility;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.pull.Puller;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The frozen types cover the API, and still exist. The build also compares the members of each type, with japicmp. */
class ReleasedApiTest {
    private static final Path JAR = ReleasedList.DIRECTORY.resolve("api.jar");

    private final ApiSignatures frozen = new ApiSignatures(JAR);

    ReleasedApiTest() throws IOException {}

    @Test
    void everyFrozenTypeIsStillPublicAndEveryTypeOfTheApiIsFrozen() throws Exception {
        assertThat(names(ApiTypes.all()))
                .as(
                        "Programs use these types, so keep them. docs/internals/releases.md, 'Backward compatibility', has the rules")
                .containsAll(frozen.names());
        if (ReleasedList.isUpdate()) {
            freezeApi();
            frozen.write(JAR);
        }

        assertThat(frozen.names())
                .as("the types in %s, which -Dreleased.update writes", JAR)
                .containsAll(names(ApiTypes.listed()));
    }

    @Test
    void anUpdateKeepsTheFrozenInternalsAndFreezesNoFurtherOnes() throws Exception {
        List<String> before = List.copyOf(frozen.names());

        freezeApi();

        assertThat(frozen.names())
                .containsAll(before)
                .filteredOn(name -> !before.contains(name))
                .isSubsetOf(names(ApiTypes.listed()));
        assertThat(frozen.members(ReplicatedGroup.class))
                .anyMatch(member -> member.startsWith("fileServer("))
                .noneMatch(member -> member.startsWith("localFiles("));
        assertThat(frozen.members(Puller.class)).noneMatch(member -> member.startsWith("<init>"));
    }

    private void freezeApi() throws IOException {
        for (Class<?> type : ApiTypes.listed()) {
            frozen.freeze(type);
        }
    }

    private static List<String> names(List<Class<?>> types) {
        return types.stream().map(Class::getName).toList();
    }
}
