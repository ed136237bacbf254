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
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;
import java.util.zip.ZipOutputStream;
import net.bytebuddy.jar.asm.ClassReader;
import net.bytebuddy.jar.asm.ClassVisitor;
import net.bytebuddy.jar.asm.ClassWriter;
import net.bytebuddy.jar.asm.FieldVisitor;
import net.bytebuddy.jar.asm.MethodVisitor;
import net.bytebuddy.jar.asm.Opcodes;
import net.bytebuddy.jar.asm.Type;

/**
 * The frozen signatures, as class files without code. They only grow, and only by the API. Earlier releases also froze
 * internal types and members: those stay as they were, and freeze nothing further.
 */
final class ApiSignatures {
    /** The same bytes at each time. */
    private static final LocalDateTime TIME = LocalDateTime.of(2026, 1, 1, 0, 0);

    private final Map<String, byte[]> classes = new TreeMap<>();

    ApiSignatures(Path jar) throws IOException {
        try (ZipInputStream in = new ZipInputStream(Files.newInputStream(jar))) {
            for (ZipEntry entry = in.getNextEntry(); entry != null; entry = in.getNextEntry()) {
                classes.put(entry.getName().replace(".class", "").replace('/', '.'), in.readAllBytes());
            }
        }
    }

    /** Binary names, such as {@code io.filereplication.FilePath}. */
    Set<String> names() {
        return classes.keySet();
    }

    /** The name and descriptor of each frozen member, such as {@code value()Ljava/lang/String;}. */
    Set<String> members(Class<?> type) {
        Set<String> members = new HashSet<>();
        if (classes.containsKey(type.getName())) {
            byte[] unused = copy(classes.get(type.getName()), members::add);
        }
        return members;
    }

    /** Adds the type, and its members that are not internal. */
    void freeze(Class<?> type) throws IOException {
        Set<String> frozen = members(type);
        ApiTypes.members(type)
                .filter(member -> !ApiTypes.isMarked((AnnotatedElement) member))
                .forEach(member -> frozen.add(key(member)));
        try (InputStream in = type.getResourceAsStream("/" + Type.getInternalName(type) + ".class")) {
            classes.put(type.getName(), copy(in.readAllBytes(), frozen::contains));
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
