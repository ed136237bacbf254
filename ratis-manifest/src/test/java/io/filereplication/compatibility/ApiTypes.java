package io.filereplication.compatibility;

import io.filereplication.Internal;
import io.filereplication.testing.ApiList;
import java.io.IOException;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Member;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;

/**
 * The public types of both libraries and of the command line, divided by the list of the API and by the marks in the
 * code.
 */
final class ApiTypes {
    private static final List<Path> CLASSES =
            List.of(Path.of("..", "replication-core", "target", "classes"), Path.of("target", "classes"));

    private ApiTypes() {}

    /** The listed types and their nested types, except those with the annotation. */
    static List<Class<?>> listed() throws IOException {
        return ApiList.names().stream()
                .map(ApiTypes::load)
                .flatMap(ApiTypes::withNested)
                .toList();
    }

    private static Stream<Class<?>> withNested(Class<?> type) {
        return Stream.concat(
                Stream.of(type),
                Arrays.stream(type.getDeclaredClasses())
                        .filter(nested -> isVisible(nested.getModifiers()) && !isMarked(nested))
                        .flatMap(ApiTypes::withNested));
    }

    /** Every type that a program can name. */
    static List<Class<?>> all() throws IOException {
        List<Class<?>> types = new ArrayList<>();
        for (Path root : CLASSES) {
            try (Stream<Path> files = Files.walk(root)) {
                files.map(file -> root.relativize(file).toString())
                        .filter(file -> file.matches("[^$-]+\\.class"))
                        .map(file -> load(file.replace(".class", "").replaceAll("[/\\\\]", ".")))
                        .forEach(type -> addVisible(type, types));
            }
        }
        return types;
    }

    private static void addVisible(Class<?> type, List<Class<?>> types) {
        if (isVisible(type.getModifiers())) {
            types.add(type);
            Arrays.stream(type.getDeclaredClasses()).forEach(nested -> addVisible(nested, types));
        }
    }

    /** Returns true if the type, a type around it, or a package at or above it marks the type as internal. */
    static boolean isInternal(Class<?> type) {
        List<Class<?>> around = Stream.<Class<?>>iterate(type, each -> each != null, Class::getDeclaringClass)
                .toList();
        if (around.stream().anyMatch(ApiTypes::isMarked)) {
            return true;
        }
        for (String name = type.getPackageName(); name.contains("."); name = name.substring(0, name.lastIndexOf('.'))) {
            boolean hasInfo = ApiTypes.class.getResource("/" + name.replace('.', '/') + "/package-info.class") != null;
            Internal mark = hasInfo ? load(name + ".package-info").getAnnotation(Internal.class) : null;
            if (mark != null) {
                return Arrays.stream(mark.except()).noneMatch(around::contains);
            }
        }
        return false;
    }

    /** The fields, constructors and methods that a program can use. */
    static Stream<Member> members(Class<?> type) {
        return Stream.<Member[]>of(type.getDeclaredFields(), type.getDeclaredConstructors(), type.getDeclaredMethods())
                .flatMap(Arrays::stream)
                .filter(member -> isVisible(member.getModifiers()) && !member.isSynthetic());
    }

    static boolean isMarked(AnnotatedElement element) {
        return element.isAnnotationPresent(Internal.class);
    }

    private static boolean isVisible(int modifiers) {
        return Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers);
    }

    static Class<?> load(String name) {
        try {
            return Class.forName(name, false, ApiTypes.class.getClassLoader());
        } catch (ClassNotFoundException e) {
            throw new AssertionError("There is no type " + name, e);
        }
    }
}
