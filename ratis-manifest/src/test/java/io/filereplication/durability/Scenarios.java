package io.filereplication.durability;

import io.filereplication.cli.CommandSyncs;
import io.filereplication.manifest.ManifestSyncs;
import io.filereplication.membership.MembershipSyncs;
import io.filereplication.node.backup.BackupSyncs;
import io.filereplication.plugin.PluginSyncs;
import io.filereplication.recovery.RecoverySyncs;
import io.filereplication.shipping.InstallationSyncs;
import io.filereplication.snapshot.SnapshotSyncs;
import io.filereplication.store.StoreSyncs;
import io.filereplication.undo.UndoSyncs;
import io.filereplication.workaround.VoteSyncs;
import java.io.IOException;
import java.io.PrintWriter;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** The process of {@link DurabilityTest}. A scenario is a public static method that takes a {@link Trace}. */
final class Scenarios {
    private static final List<Class<?>> CLASSES = List.of(
            DiskSyncs.class,
            StoreSyncs.class,
            SnapshotSyncs.class,
            ManifestSyncs.class,
            InstallationSyncs.class,
            MembershipSyncs.class,
            VoteSyncs.class,
            RecoverySyncs.class,
            PluginSyncs.class,
            UndoSyncs.class,
            BackupSyncs.class,
            CommandSyncs.class);

    private Scenarios() {}

    static List<Method> all() {
        return CLASSES.stream()
                .flatMap(type -> Stream.of(type.getDeclaredMethods()))
                .filter(method -> Modifier.isPublic(method.getModifiers()))
                .sorted(Comparator.comparing(Scenarios::nameOf))
                .toList();
    }

    static String nameOf(Method scenario) {
        return scenario.getDeclaringClass().getSimpleName() + "." + scenario.getName();
    }

    /** The file with the places that a scenario has checked. It exists only if the scenario has passed. */
    static Path placesOf(Method scenario, Path results) {
        return results.resolve(nameOf(scenario) + ".places");
    }

    static Path failureOf(Method scenario, Path results) {
        return results.resolve(nameOf(scenario) + ".failure");
    }

    /** Takes the preloaded library and the directory for the results. */
    @SuppressWarnings("restricted") // The test loads its own library.
    public static void main(String[] arguments) throws IOException, IllegalAccessException {
        Path results = Path.of(arguments[1]).toRealPath();
        Path traced = Files.createDirectory(results.resolve("traced"));
        System.load(arguments[0]);
        Trace.attach(traced.toString());
        int number = 0;
        for (Method scenario : all()) {
            // A short name, because the path of a control socket is limited.
            Trace trace = new Trace(Files.createDirectory(traced.resolve(Integer.toString(number++))));
            try {
                scenario.invoke(null, trace);
                Files.write(placesOf(scenario, results), trace.checkedPlaces());
            } catch (InvocationTargetException e) {
                try (PrintWriter out = new PrintWriter(Files.newBufferedWriter(failureOf(scenario, results)))) {
                    e.getTargetException().printStackTrace(out);
                }
            }
        }
        System.exit(0); // A failed scenario may have left threads.
    }
}
