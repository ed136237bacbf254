package io.filereplication.simulation;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * A program renames new versions over its registered files, and then registers them in one change. Meanwhile its node
 * and another one follow these files and make views of them, which {@link Following} and {@link Reads} check.
 *
 * <p>Each content is new, so a view with unregistered bytes is always noticed. The log may be slow and a peer may fall
 * behind, but no disk fails; {@link Callers} overwrite files between such faults.
 */
final class Placements {
    /** The real code under this workload. */
    static final Variant VARIANT = new Settings();

    private static final long SECOND = 1_000_000_000L;
    private static final int BURSTS = 4;
    private static final int MAX_VIEWS = 12;
    private static final String PREFIX = "table/";
    private static final List<FilePath> PATHS = Stream.of("a", "b", "index/c")
            .map(name -> FilePath.of(PREFIX + name))
            .toList();

    /** The default limits, on one node or three. */
    static class Settings implements Variant {
        @Override
        public boolean hasCallers() {
            return true;
        }

        @Override
        public boolean hasSmallLimits() {
            return false;
        }

        @Override
        public int nodes(int drawn) {
            return drawn == 3 ? 3 : 1;
        }
    }

    private final World world;
    private final Kernel kernel;
    private final Faults faults;
    private final Ending ending;

    Placements(World world, Ending ending) {
        this.world = world;
        this.kernel = world.kernel();
        this.faults = world.faults();
        this.ending = ending;
    }

    void run() {
        faults.end();
        world.nodes().forEach(SimulatedNode::start);
        boolean isAtRest = ending.settle();
        for (int burst = 0; burst < BURSTS && isAtRest; burst++) {
            // After a round, the published files have no second names in kept/.
            kernel.pause(faults.below(2) == 0 ? 0 : 150 * SECOND);
            isAtRest = burst(anyLife());
        }
        if (isAtRest) {
            ending.run();
        }
    }

    private Life anyLife() {
        return Objects.requireNonNull(
                world.nodes().get(faults.below(world.nodes().size())).life());
    }

    private boolean burst(Life life) {
        if (faults.below(3) == 0) {
            faults.load();
        }
        Life other = anyLife();
        if (other != life && faults.below(3) == 0) {
            other.pauseFor(faults.between(0, 3 * SECOND));
        }
        long maxPause = List.of(SECOND / 5_000, SECOND / 50, SECOND).get(faults.below(3));
        Task program = kernel.spawn(life.process(), "program", () -> {
            for (int left = 1 + faults.below(3); left > 0; left--) {
                life.calls().put("register in place", request -> replaceFiles(life, request, maxPause));
            }
        });
        List<Following> followings = new ArrayList<>();
        for (Life reader : List.of(life, other)) {
            kernel.pause(faults.between(0, maxPause));
            Following following = new Following(reader, PREFIX);
            followings.add(following);
            repeatDuring(program, reader, maxPause, following::readCurrent);
            repeatDuring(program, reader, maxPause, () -> new Reads(reader).view(PREFIX));
        }
        kernel.join(program);
        if (!ending.settle()) {
            return false;
        }
        followings.forEach(Following::end);
        requireNoForeignFile(life.node());
        return true;
    }

    private void repeatDuring(Task program, Life reader, long maxPause, Calls.Call read) {
        kernel.spawn(reader.process(), "reader", () -> {
            for (int i = 0; i < MAX_VIEWS && program.state != Task.State.ENDED; i++) {
                reader.calls().make("view", read);
                kernel.pause(faults.between(0, 2 * maxPause));
            }
        });
    }

    private List<FileEntry> replaceFiles(Life life, Promises.Request request, long maxPause)
            throws IOException, StorageException, InterruptedException {
        SimulatedNode node = life.node();
        List<FilePath> paths = new ArrayList<>(PATHS);
        FilePath spared = paths.remove(faults.below(paths.size()));
        Map<FilePath, byte[]> placed = new TreeMap<>();
        for (FilePath path : paths.subList(0, faults.below(4) == 0 ? 1 : 2)) {
            kernel.pause(faults.between(0, maxPause));
            placed.put(path, world.book().newContent(100 + faults.below(2))); // often the size of the old version
            kernel.trace().comment(node + " renames a file to " + path);
            node.overwrite(path, placed.get(path));
        }
        try (FileChange change = life.calls().api().change()) {
            for (Map.Entry<FilePath, byte[]> file : placed.entrySet()) {
                kernel.pause(faults.between(0, maxPause));
                boolean isGone = !Arrays.equals(node.disk().bytes(file.getKey().value()), file.getValue());
                if (world.counts().fails(Check.PLACED_FILE_IS_REGISTERED, isGone)) {
                    world.checks()
                            .violated(
                                    node,
                                    "a repair has displaced " + file.getKey()
                                            + " before the program could register it");
                }
                request.reuse(file.getKey(), file.getValue(), Attributes.NONE);
                kernel.trace().comment(node + " registers " + file.getKey());
                change.register(file.getKey(), Attributes.NONE);
            }
            if (faults.below(5) == 0) {
                change.delete(spared);
            }
            kernel.pause(faults.between(0, maxPause));
            return change.commit();
        } catch (IOException | StorageException e) {
            world.checks().violated(node, "a registration in place failed without a fault: " + e);
            throw e;
        }
    }

    /** A foreign file stays unless it is a duplicate. {@link Ending} checks that all other kept files expire. */
    private void requireNoForeignFile(SimulatedNode node) {
        List<String> foreign = node.disk().ownNames("kept").stream()
                .filter(name -> name.startsWith(Names.FOREIGN))
                .toList();
        if (world.counts().fails(Check.PLACED_VERSIONS_CAN_EXPIRE, !foreign.isEmpty())) {
            world.checks().violated(node, "versions that were registered in place stay for ever: " + foreign);
        }
    }
}
