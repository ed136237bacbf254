package io.filereplication.compatibility;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Member;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import java.util.zip.ZipOutputStream;
import net.bytebuddy.jar.asm.ClassReader;
import net.bytebuddy.jar.asm.ClassVisitor;
import net.bytebuddy.jar.asm.ClassWriter;
import net.bytebuddy.jar.asm.FieldVisitor;
import net.bytebuddy.jar.asm.MethodVisitor;
import net.bytebuddy.jar.asm.Opcodes;
import net.bytebuddy.jar.asm.Type;

/** The signatures of the API, as class files without code and without internal members. */
final class ApiSignatures {
    /** The same bytes at each time. */
    private static final LocalDateTime TIME = LocalDateTime.of(2026, 1, 1, 0, 0);

    private final Map<String, byte[]> classes = new TreeMap<>();

    /** Takes the present signatures of the listed types. */
    ApiSignatures() throws IOException {
        for (Class<?> type : ApiTypes.listed()) {
            Set<String> members = ApiTypes.members(type)
                    .filter(member -> !ApiTypes.isMarked((AnnotatedElement) member))
                    .map(ApiSignatures::key)
                    .collect(Collectors.toSet());
            try (InputStream in = type.getResourceAsStream("/" + Type.getInternalName(type) + ".class")) {
                classes.put(type.getName(), copy(in.readAllBytes(), members::contains));
            }
        }
    }

    /** The binary names of the types in {@code jar}, such as {@code io.filereplication.FilePath}. */
    static List<String> namesIn(Path jar) throws IOException {
        try (ZipFile file = new ZipFile(jar.toFile())) {
            return file.stream()
                    .map(entry -> entry.getName().replace(".class", "").replace('/', '.'))
                    .toList();
        }
    }

    private static String key(Member member) {
        if (member instanceof Method method) {
            return method.getName() + Type.getMethodDescriptor(method);
        } else if (member instanceof Field field) {
            return field.getName() + Type.getDescriptor(field.getType());
        }
        return "<init>" + Type.getConstructorDescriptor((Constructor<?>) member);
    }

    private static byte[] copy(byte[] classFile, Predicate<String> isKept) {
        ClassWriter writer = new ClassWriter(0);
        ClassVisitor filter = new ClassVisitor(Opcodes.ASM9, writer) {
            @Override
            public FieldVisitor visitField(int access, String name, String type, String signature, Object value) {
                if (isKept.test(name + type)) {
                    super.visitField(access, name, type, signature, value);
                }
                return null;
            }

            @Override
            public MethodVisitor visitMethod(
                    int access, String name, String type, String signature, String[] exceptions) {
                if (isKept.test(name + type)) {
                    super.visitMethod(access, name, type, signature, exceptions);
                }
                return null;
            }
        };
        new ClassReader(classFile).accept(filter, ClassReader.SKIP_CODE | ClassReader.SKIP_DEBUG);
        return writer.toByteArray();
    }

    /** Writes a jar. The same API gives the same bytes. */
    void write(Path jar) throws IOException {
        try (ZipOutputStream out = new ZipOutputStream(new BufferedOutputStream(Files.newOutputStream(jar)))) {
            out.setLevel(9);
            for (Map.Entry<String, byte[]> each : classes.entrySet()) {
                ZipEntry entry = new ZipEntry(each.getKey().replace('.', '/') + ".class");
                entry.setTimeLocal(TIME);
                out.putNextEntry(entry);
                out.write(each.getValue());
            }
        }
    }
}
