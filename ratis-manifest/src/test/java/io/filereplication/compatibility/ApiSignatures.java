package io.filereplication.compatibility;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import net.bytebuddy.jar.asm.ClassReader;
import net.bytebuddy.jar.asm.ClassVisitor;
import net.bytebuddy.jar.asm.ClassWriter;
import net.bytebuddy.jar.asm.FieldVisitor;
import net.bytebuddy.jar.asm.MethodVisitor;
import net.bytebuddy.jar.asm.Opcodes;
import org.jspecify.annotations.Nullable;

/**
 * The signatures of the public API, as class files without code. A program can use the public types of the API packages, and
 * every type that it gets from them, also as an exception or as a case of a sealed type. The latter have no constructors here, because
 * a program does not create them. Classes that protobuf generates are left out: the rules for messages apply to them.
 */
final class ApiSignatures {
    /** The packages that docs/embedding.md lists. */
    static final Set<String> PACKAGES =
            Set.of("io/filereplication", "io/filereplication/plugin", "io/filereplication/manifest");

    static final Set<String> MORE_TYPES = Set.of(
            "io/filereplication/wire/ClusterSecrets",
            "io/filereplication/pull/PullerConfig",
            "io/filereplication/fetch/FetchConfig",
            "io/filereplication/client/InMemoryFileReplication",
            "io/filereplication/s3/S3Endpoint");
    private static final Pattern TYPE = Pattern.compile("L(io/filereplication/(?!manifest/proto/)[^;<]+)");
    private static final int VISIBLE = Opcodes.ACC_PUBLIC | Opcodes.ACC_PROTECTED;
    /** The same bytes at each time. */
    private static final LocalDateTime TIME = LocalDateTime.of(2026, 1, 1, 0, 0);

    private final List<Path> classes;
    private final Map<String, byte[]> signatures = new TreeMap<>();
    private final Deque<String> mentioned = new ArrayDeque<>();

    /** Reads the API from these directories with class files. */
    ApiSignatures(List<Path> classes) throws IOException {
        this.classes = classes;
        mentioned.addAll(apiTypes());
        while (!mentioned.isEmpty()) {
            String name = mentioned.remove();
            if (!signatures.containsKey(name)) {
                read(name);
            }
        }
    }

    private Set<String> apiTypes() throws IOException {
        Set<String> names = new TreeSet<>(MORE_TYPES);
        for (Path root : classes) {
            for (String each : PACKAGES) {
                if (Files.isDirectory(root.resolve(each))) {
                    try (Stream<Path> files = Files.list(root.resolve(each))) {
                        files.map(file -> file.getFileName().toString())
                                .filter(file -> file.endsWith(".class") && !file.equals("package-info.class"))
                                .map(file -> each + "/" + file.substring(0, file.length() - ".class".length()))
                                .forEach(names::add);
                    }
                }
            }
        }
        return names;
    }

    private void read(String name) throws IOException {
        for (Path root : classes) {
            Path file = root.resolve(name + ".class");
            if (Files.exists(file)) {
                ClassReader reader = new ClassReader(Files.readAllBytes(file));
                if (isVisible(reader)) {
                    Signatures stripped = new Signatures(isApi(name));
                    reader.accept(stripped, ClassReader.SKIP_CODE | ClassReader.SKIP_DEBUG);
                    signatures.put(name, stripped.bytes());
                }
                return;
            }
        }
    }

    private static boolean isApi(String name) {
        return MORE_TYPES.contains(name) || PACKAGES.contains(name.substring(0, name.lastIndexOf('/')));
    }

    /** Returns true if a program can name the type: it is public, and so are the types around it. */
    private static boolean isVisible(ClassReader reader) {
        boolean[] visible = {(reader.getAccess() & Opcodes.ACC_PUBLIC) != 0};
        reader.accept(
                new ClassVisitor(Opcodes.ASM9) {
                    @Override
                    public void visitInnerClass(String name, String outer, String inner, int access) {
                        boolean around = reader.getClassName().equals(name)
                                || reader.getClassName().startsWith(name + "$");
                        if (around && (outer == null || (access & VISIBLE) == 0)) {
                            visible[0] = false;
                        }
                    }
                },
                ClassReader.SKIP_CODE);
        return visible[0];
    }

    /** Notes our own types in these descriptors and signatures, such as {@code (Lio/filereplication/FilePath;)V}. */
    private void mention(@Nullable String... texts) {
        for (String text : texts) {
            if (text != null) {
                TYPE.matcher(text).results().forEach(type -> mentioned.add(type.group(1)));
            }
        }
    }

    private void mentionNames(String... names) {
        Arrays.stream(names).forEach(name -> mention("L" + name + ";"));
    }

    /** Internal names, such as {@code io/filereplication/FilePath}. */
    Set<String> names() {
        return signatures.keySet();
    }

    /** Writes a jar. The same API gives the same bytes. */
    void write(Path jar) throws IOException {
        try (ZipOutputStream out = new ZipOutputStream(new BufferedOutputStream(Files.newOutputStream(jar)))) {
            out.setLevel(9);
            for (Map.Entry<String, byte[]> each : signatures.entrySet()) {
                ZipEntry entry = new ZipEntry(each.getKey() + ".class");
                entry.setTimeLocal(TIME);
                out.putNextEntry(entry);
                out.write(each.getValue());
            }
        }
    }

    /** Copies what a program can see, and notes the types that it mentions. */
    private final class Signatures extends ClassVisitor {
        private final boolean withConstructors;

        Signatures(boolean withConstructors) {
            super(Opcodes.ASM9, new ClassWriter(0));
            this.withConstructors = withConstructors;
        }

        byte[] bytes() {
            return ((ClassWriter) cv).toByteArray();
        }

        @Override
        public void visit(int version, int access, String name, String signature, String parent, String[] interfaces) {
            mention(signature);
            mentionNames(parent);
            mentionNames(interfaces);
            super.visit(version, access, name, signature, parent, interfaces);
        }

        @Override
        public void visitPermittedSubclass(String name) {
            mentionNames(name);
            super.visitPermittedSubclass(name);
        }

        @Override
        public FieldVisitor visitField(int access, String name, String type, String signature, Object value) {
            if ((access & VISIBLE) != 0) {
                mention(signature, type);
                super.visitField(access, name, type, signature, value);
            }
            return null;
        }

        @Override
        public MethodVisitor visitMethod(int access, String name, String type, String signature, String[] exceptions) {
            if ((access & VISIBLE) != 0
                    && (access & Opcodes.ACC_SYNTHETIC) == 0
                    && (withConstructors || !name.equals("<init>"))) {
                mention(signature, type);
                if (exceptions != null) {
                    mentionNames(exceptions);
                }
                super.visitMethod(access, name, type, signature, exceptions);
            }
            return null;
        }
    }
}
