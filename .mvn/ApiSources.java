import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Selects the sources from which the Javadoc is generated: the types in api.txt, without their internal members. The
 * build runs this, and no jar contains it.
 *
 * <p>The arguments are the repository, the module, and the directory to replace. The patterns rely on the format of the
 * sources. {@code PublishedJarsIT} checks the result.
 */
final class ApiSources {
    /** A package of the list: its name, its description, and the lines with its types. */
    private static final Pattern PACKAGE = Pattern.compile("(?m)^([.a-z0-9]+): (.+)((?:\\R  .+)+)");

    private static final Pattern INTERNAL_MEMBER = Pattern.compile("(?m)^( +@\\w+.*\n)* +@Internal\n");
    private static final Pattern INTERNAL_COMPONENT = Pattern.compile(",\n +@Internal [^,)\n]+ (\\w+)");
    private static final Pattern NESTED_TYPE =
            Pattern.compile("(?m)^    (?:\\w+ )*(?:class|enum|interface|record) (\\w+)");

    public static void main(String[] args) throws IOException {
        Path repository = Path.of(args[0]);
        // The Javadoc of ratis-manifest includes the core, so that a reader finds the whole API in one place.
        List<Path> roots = Stream.of("replication-core", args[1])
                .map(module -> repository.resolve(module).resolve("src/main/java"))
                .toList();
        Path target = Path.of(args[2]);
        delete(target);
        String list = Files.readString(repository.resolve(".mvn/api.txt"));
        for (MatchResult listed : PACKAGE.matcher(list).results().toList()) {
            String directory = listed.group(1).replace('.', '/');
            for (Path root : roots) {
                if (Files.exists(root.resolve(directory).resolve("package-info.java"))) {
                    copyPackage(
                            listed,
                            root.resolve(directory),
                            target.resolve("sources").resolve(directory));
                }
            }
        }
    }

    /**
     * The description comes from the list, because a package's own description is about its implementation. The page of
     * serialized forms is excluded, because it would name internal types.
     */
    private static void copyPackage(MatchResult listed, Path from, Path to) throws IOException {
        Files.createDirectories(to);
        Files.writeString(
                to.resolve("package-info.java"),
                "/** " + listed.group(2) + "\n@serial exclude */\npackage " + listed.group(1) + ";\n");
        for (String type : listed.group(3).strip().split("\\s+")) {
            String[] names = type.split("\\.");
            String source = Files.readString(from.resolve(names[0] + ".java")).replace("\r\n", "\n");
            String selected = names.length == 1 ? source : onlyNested(source, names[0], names[1]);
            Files.writeString(to.resolve(names[0] + ".java"), hideInternals(selected));
        }
    }

    private static String hideInternals(String source) {
        // Components are removed first, because their lines look like annotations of the record's first member.
        String result = source;
        for (MatchResult component :
                INTERNAL_COMPONENT.matcher(source).results().toList()) {
            result = result.replace(component.group(), "")
                    .replaceFirst(" \\* @param " + component.group(1) + " .*\n( \\*  .*\n)*", "");
        }
        // Javadoc uses the last comment before a declaration.
        return INTERNAL_MEMBER.matcher(result).replaceAll("/** @hidden */\n$0");
    }

    /** Javadoc cannot show a nested type without the outer one, so this reduces the outer type to a shell. */
    private static String onlyNested(String source, String outer, String nested) {
        Matcher record = Pattern.compile("(?ms)^    (public )?record " + nested + "\\(.*?(\\{\\}|^    \\})$")
                .matcher(source);
        if (!record.find()) {
            throw new IllegalArgumentException(outer + " has no record " + nested + ", which api.txt lists");
        }
        // Other sources import the other nested types.
        String others = NESTED_TYPE
                .matcher(source)
                .results()
                .filter(type -> !type.group(1).equals(nested))
                .map(type -> "\n/** @hidden */\npublic interface " + type.group(1) + " {}")
                .collect(Collectors.joining());
        boolean isInterface = source.contains("\npublic interface ");
        return source.substring(0, source.indexOf("/**"))
                + "/** Only {@link " + outer + "." + nested + "} belongs to the API. */\n"
                + (isInterface ? "public interface %s {\n" : "public final class %1$s {\nprivate %1$s() {}\n")
                        .formatted(outer)
                + source.substring(source.lastIndexOf("/**", record.start()), record.end())
                + others
                + "\n}\n";
    }

    private static void delete(Path directory) throws IOException {
        if (Files.exists(directory)) {
            try (Stream<Path> files = Files.walk(directory)) {
                for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(file);
                }
            }
        }
    }
}
