package io.filereplication.cli.backup;

import io.filereplication.FilePath;
import io.filereplication.cli.session.RegisteredFiles.Name;
import io.filereplication.node.control.CommandFailure;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * The arguments of {@code restore}: paths of files, and of directories, which end with '/'. No argument chooses
 * everything. Not thread-safe.
 */
final class RestoredPaths {
    private final Set<String> named;
    private final Set<String> unmatched;
    private final Set<String> directories = new HashSet<>();
    private final Set<String> withoutSlash = new LinkedHashSet<>();

    RestoredPaths(List<String> arguments) throws CommandFailure {
        for (String argument : arguments) {
            var _ = Name.of(argument);
            directories.add(DirectoryLister.of(argument));
        }
        named = new LinkedHashSet<>(arguments);
        unmatched = new LinkedHashSet<>(arguments);
    }

    static boolean isDirectory(String argument) {
        return argument.endsWith("/");
    }

    Set<String> named() {
        return named;
    }

    /** The arguments that lie in no other one, in the order of the paths that they choose. */
    List<String> outermost() {
        return named.stream()
                .filter(argument -> !hasNamedParent(argument))
                .sorted(Comparator.comparing(
                        (String argument) -> argument.getBytes(StandardCharsets.UTF_8), Arrays::compareUnsigned))
                .toList();
    }

    private boolean hasNamedParent(String argument) {
        for (int slash = argument.indexOf('/');
                slash >= 0 && slash < argument.length() - 1;
                slash = argument.indexOf('/', slash + 1)) {
            if (named.contains(argument.substring(0, slash + 1))) {
                return true;
            }
        }
        return false;
    }

    /** Returns true if the arguments choose {@code path}, and notes which of them do. */
    boolean match(FilePath path) {
        if (named.isEmpty()) {
            return true;
        }
        String value = path.value();
        boolean isChosen = named.contains(value);
        unmatched.remove(value);
        for (int slash = value.indexOf('/'); slash >= 0; slash = value.indexOf('/', slash + 1)) {
            String directory = value.substring(0, slash + 1);
            isChosen |= named.contains(directory);
            unmatched.remove(directory);
            if (named.contains(value.substring(0, slash))) {
                withoutSlash.add(value.substring(0, slash));
            }
        }
        return isChosen;
    }

    /** Returns true if an argument names the directory of {@code path}, or a file in that directory. */
    boolean sharesDirectory(FilePath path) {
        return directories.contains(DirectoryLister.of(path.value()));
    }

    /** The arguments that have chosen nothing so far. */
    Set<String> unmatched() {
        return unmatched;
    }

    /** Returns true if {@link #match} has seen a path below {@code argument}, which names a file. */
    boolean lacksSlash(String argument) {
        return withoutSlash.contains(argument);
    }
}
