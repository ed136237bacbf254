package io.filereplication.compatibility;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Internal;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Executable;
import java.lang.reflect.Field;
import java.lang.reflect.Member;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/**
 * The list in .mvn/api.txt and the annotation {@link Internal} draw the same boundary, and the API does not lead beyond
 * it.
 */
class ApiBoundaryTest {
    private static final Pattern OWN_TYPE = Pattern.compile("io\\.filereplication(\\.[a-z0-9]+)*\\.[A-Z][\\w$]*");

    @Test
    void eachPublicTypeIsEitherListedOrMarkedAsInternal() throws Exception {
        assertThat(ApiTypes.all().stream().filter(type -> !ApiTypes.isInternal(type)))
                .as(
                        "the public types without @Internal on them or on their package, and the list of the API in .mvn/api.txt")
                .isNotEmpty()
                .containsExactlyInAnyOrderElementsOf(ApiTypes.listed());
    }

    @Test
    void theApiTakesReturnsAndExtendsOnlyItsOwnTypes() throws Exception {
        List<Class<?>> api = ApiTypes.listed();
        List<String> signatures = new ArrayList<>();
        for (Class<?> type : api) {
            List<Type> parents = new ArrayList<>(Arrays.asList(type.getGenericInterfaces()));
            parents.add(type.getGenericSuperclass());
            parents.forEach(parent -> signatures.add(type.getSimpleName() + " extends " + parent));
            ApiTypes.members(type)
                    .filter(member -> !ApiTypes.isMarked((AnnotatedElement) member))
                    .forEach(member -> signatures.add(signature(member)));
        }

        assertThat(signatures.stream()
                        .filter(signature -> OWN_TYPE.matcher(signature)
                                .results()
                                .anyMatch(name -> !api.contains(ApiTypes.load(name.group())))))
                .as("signatures with internal types: mark the member with @Internal, or list the type in .mvn/api.txt")
                // This one was released. The puller's methods of that interface are marked.
                .containsExactly("Puller extends interface io.filereplication.store.StoreHost$Wanted");
    }

    private static String signature(Member member) {
        return member instanceof Field field ? field.toGenericString() : ((Executable) member).toGenericString();
    }
}
