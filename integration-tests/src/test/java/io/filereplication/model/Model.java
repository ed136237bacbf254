package io.filereplication.model;

import java.util.ArrayList;
import java.util.Collection;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The state that the manual promises after a sequence of steps: the registered files, each node's copies and trash, and
 * the backups.
 *
 * <p>The model shares no code with the product, and never learns from the nodes. Where the manual allows two results,
 * an {@link ModelExcuse} says why.
 */
final class Model {
    static final int MAJORITY = 2;

    final Map<String, File> files = new TreeMap<>();
    final List<Node> nodes = List.of(new Node(1), new Node(2), new Node(3));
    final List<Backup> backups = new ArrayList<>();
    /** The intact copies that the last step has promised, by path. */
    final Map<String, Integer> promised = new TreeMap<>();

    private final Map<String, Node> origins = new HashMap<>();
    private int backupsWritten;

    /**
     * The attribute {@code tier} of {@code fr}, and the metadata {@code note} of S3, are empty if the file lacks them.
     */
    record File(Content content, String tier, String note) {
        @Override
        public String toString() {
            return content + (tier.isEmpty() ? "" : " tier=" + tier) + (note.isEmpty() ? "" : " note=" + note);
        }
    }

    /** A node's copy of a file, published or in the trash. */
    static final class Copy {
        final String path;
        File file;
        /** The node may notice the damage at any time, and then repairs or drops the copy. */
        boolean mayBeDamaged;
        /**
         * A repeated put has left a second copy in {@code kept/}, which may be damaged. That one enters the trash in
         * place of this copy.
         */
        boolean mayHaveDamagedTwin;
        /** The reasons for which the copy may or may not be in the trash, now or after it has lost its path. */
        final Set<ModelExcuse> excuses = EnumSet.noneOf(ModelExcuse.class);
        /** The path had this content with other attributes, while the node was stopped or did not want it. */
        boolean mayHaveOtherAttributes;
        /** How often the path has lost this content before. The trash may have each, and lists the newest. */
        int duplicates;
        /**
         * The copy that was still published when this version was registered. That one enters the trash later, but is
         * older.
         */
        @Nullable
        Copy predecessor;

        Copy(String path, File file) {
            this.path = path;
            this.file = file;
        }

        void allowIf(boolean holds, ModelExcuse excuse) {
            if (holds) {
                excuses.add(excuse);
            }
        }

        boolean isSure() {
            return !mayBeDamaged && excuses.isEmpty();
        }

        boolean hasKnownAttributes() {
            return !mayHaveOtherAttributes && (isSure() || duplicates == 0);
        }

        boolean is(String otherPath, @Nullable File other) {
            return path.equals(otherPath) && other != null && file.content() == other.content();
        }

        @Override
        public String toString() {
            return path + "=" + file + (isSure() ? "" : " (maybe)");
        }
    }

    /** @param number counts all backups, also those that were pruned */
    record Backup(int number, int node, String prefix, boolean hasEveryFile, Map<String, File> files) {
        boolean isInSeriesOf(Backup other) {
            return node == other.node && prefix.equals(other.prefix) && hasEveryFile == other.hasEveryFile;
        }
    }

    /** The expected end of a step. If several apply, the last one counts. */
    enum Outcome {
        DONE,
        /** Done or rejected. A rejected step has no effect. */
        EITHER,
        REJECTED,
        /**
         * The step does not run, because it makes no sense now, would wait for a stopped node, or could lose the last
         * intact copy.
         */
        SKIPPED
    }

    /**
     * The prediction for one step.
     *
     * @param effect changes the model, if the step was done
     * @param excuse the reason for {@link Outcome#EITHER}, and otherwise null
     */
    record Expectation(
            Outcome outcome, Runnable effect, @Nullable ModelExcuse excuse) {
        static final Expectation SKIPPED = new Expectation(Outcome.SKIPPED, () -> {}, null);
        static final Expectation REJECTED = new Expectation(Outcome.REJECTED, () -> {}, null);

        static Expectation done(Runnable effect) {
            return new Expectation(Outcome.DONE, effect, null);
        }
    }

    /** The filters of the nodes. Only n1 wants a cold file in {@code shop-old/}. */
    static boolean filter(int node, String path, String tier) {
        return switch (node) {
            case 2 -> !tier.equals("cold");
            case 3 -> !tier.equals("hot") && !path.startsWith("shop-old/");
            default -> true;
        };
    }

    /** Returns true if {@code name} is this path, or ends with a slash and is a directory above it. */
    static boolean covers(String name, String path) {
        return name.endsWith("/") ? path.startsWith(name) : path.equals(name);
    }

    Node node(int number) {
        return nodes.get(number - 1);
    }

    List<Node> running() {
        return nodes.stream().filter(node -> node.isRunning).toList();
    }

    List<String> paths(String name) {
        return files.keySet().stream().filter(path -> covers(name, path)).toList();
    }

    File file(String path) {
        return Objects.requireNonNull(files.get(path), path);
    }

    private boolean has(String path, Content content) {
        return files.containsKey(path) && file(path).content() == content;
    }

    /** A write through S3 keeps this tier. */
    String tier(String path) {
        return files.containsKey(path) ? file(path).tier() : "";
    }

    /** Only one node at a time is stopped or has a damaged published file, so an intact copy can always be fetched. */
    boolean mayFail(Node node) {
        return nodes.stream()
                .allMatch(other -> other == node
                        || (other.isRunning && other.published.values().stream().noneMatch(copy -> copy.mayBeDamaged)));
    }

    final class Node {
        final int number;
        final Map<String, Copy> published = new TreeMap<>();
        /** The oldest first. */
        final List<Copy> trash = new ArrayList<>();

        boolean isRunning = true;

        private Node(int number) {
            this.number = number;
        }

        boolean wants(String path) {
            return origins.get(path) == this || filter(number, path, file(path).tier());
        }

        boolean hasIntact(String path) {
            Copy copy = published.get(path);
            return copy != null && !copy.mayBeDamaged && (copy.excuses.isEmpty() || wants(path));
        }

        /** The trash as users see it: without the present content of a path. */
        List<Copy> versions(Predicate<String> paths) {
            return trash.stream()
                    .filter(copy -> paths.test(copy.path) && !copy.is(copy.path, files.get(copy.path)))
                    .toList();
        }

        /**
         * Makes the disk follow the manifest. The files at the {@code moved} paths have another path now, so they are
         * not lost.
         */
        void catchUp(Set<String> moved) {
            Set<Content> damaged = new HashSet<>();
            for (Copy copy : List.copyOf(published.values())) {
                if (copy.is(copy.path, files.get(copy.path))) {
                    copy.file = file(copy.path);
                    continue;
                }
                published.remove(copy.path);
                if (copy.mayBeDamaged) {
                    damaged.add(copy.file.content());
                }
                copy.mayBeDamaged |= copy.mayHaveDamagedTwin;
                if (!moved.contains(copy.path) || !copy.isSure()) {
                    Predicate<Copy> isSame = old -> old.is(copy.path, copy.file);
                    copy.duplicates = trash.stream()
                            .filter(isSame)
                            .mapToInt(old -> old.duplicates + 1)
                            .sum();
                    trash.removeIf(isSame);
                    List<Copy> newer = trash.stream()
                            .filter(other -> other.predecessor == copy)
                            .toList();
                    trash.add(newer.isEmpty() ? trash.size() : trash.indexOf(newer.get(0)), copy);
                }
            }
            files.forEach((path, file) -> {
                if (wants(path) && !published.containsKey(path)) {
                    Copy copy = new Copy(path, file);
                    // A moved file is not hashed.
                    copy.mayBeDamaged = damaged.contains(file.content());
                    published.put(path, copy);
                    trash.stream()
                            .filter(old -> old.is(path, file))
                            .forEach(old -> old.excuses.add(ModelExcuse.VERSION_WAS_REGISTERED_AGAIN));
                }
            });
        }

        /**
         * While it catches up, a node may get a version that the log has replaced by then, and put it into its trash.
         */
        void mayPass(String path) {
            Copy passing = trash.stream()
                    .filter(old -> old.is(path, file(path)))
                    .findAny()
                    .orElse(null);
            if (passing == null) {
                passing = new Copy(path, file(path));
                passing.excuses.add(ModelExcuse.VERSION_HAS_PASSED);
            } else {
                passing.duplicates++;
                passing.excuses.add(ModelExcuse.VERSION_WAS_REGISTERED_AGAIN);
                trash.remove(passing); // it may be the newest version now
            }
            trash.add(passing);
            passing.predecessor = published.get(path);
        }

        void backUp(String prefix, int keep) {
            Map<String, File> below = new TreeMap<>(files);
            below.keySet().removeIf(path -> !path.startsWith(prefix));
            boolean hasEveryFile = !below.keySet().removeIf(path -> !wants(path));
            Backup backup = new Backup(backupsWritten++, number, prefix, hasEveryFile, below);
            backups.add(backup);
            if (keep > 0) {
                prune(backup::isInSeriesOf, keep);
            }
        }

        @Override
        public String toString() {
            return "n" + number;
        }
    }

    /** Keeps the newest backups of each chosen series. */
    void prune(Predicate<Backup> chosen, int keep) {
        List<Backup> all = List.copyOf(backups);
        backups.removeIf(backup -> chosen.test(backup)
                && all.stream()
                                .filter(other -> other.isInSeriesOf(backup) && other.number() > backup.number())
                                .count()
                        >= keep);
    }

    Change change(int node) {
        return new Change(node(node));
    }

    /** Puts and deletes through one node, which take effect together or not at all. */
    final class Change {
        private final Node through;
        private final Map<String, File> puts = new TreeMap<>();
        private final Set<String> deletes = new TreeSet<>();
        /** The puts whose bytes the caller supplies. Each holder hashes them. */
        private final Set<String> supplied = new TreeSet<>();
        /** The puts that a command may leave out, because the file is registered like this. */
        private final Set<String> unchanged = new TreeSet<>();
        /** The new path of each moved file, by its old one. */
        private final Map<String, String> moves = new TreeMap<>();

        /** The contents for which a delete and a put may be a move. */
        private final Set<Content> mayMove = new HashSet<>();

        private Outcome outcome = Outcome.DONE;
        private @Nullable ModelExcuse excuse;
        private int copies = MAJORITY;

        private Change(Node through) {
            this.through = through;
        }

        Change atLeast(Outcome other) {
            outcome = other.compareTo(outcome) > 0 ? other : outcome;
            return this;
        }

        Change eitherIf(boolean holds, ModelExcuse reason) {
            if (!holds) {
                return this;
            }
            excuse = reason;
            return atLeast(Outcome.EITHER);
        }

        /** A restore that gives a moved file its former path, and deletes the new one, is a move back. */
        Change asRestore() {
            mayMove.addAll(List.of(Content.values()));
            return this;
        }

        /**
         * A sync moves or copies a large file that was renamed, so the holders may trust their copies. Call this last.
         */
        Change asSync(String directory) {
            for (String path : paths(directory)) {
                Content content = file(path).content();
                if (content.isLarge()
                        && (deletes.contains(path)
                                || (puts.containsKey(path) && puts.get(path).content() != content))) {
                    mayMove.add(content);
                }
            }
            puts.forEach((path, file) -> {
                if (mayMove.contains(file.content())) {
                    supplied.remove(path);
                }
            });
            return this;
        }

        Change copies(int least) {
            copies = least;
            return this;
        }

        /**
         * Equal bytes keep the metadata of S3, unless the file brings its own. Returns true if the registered file
         * changes.
         */
        private boolean add(String path, File file) {
            String note = file.note().isEmpty() && has(path, file.content())
                    ? file(path).note()
                    : file.note();
            File after = new File(file.content(), file.tier(), note);
            puts.put(path, after);
            return !after.equals(files.get(path));
        }

        Change put(String path, File file) {
            add(path, file);
            supplied.add(path);
            return this;
        }

        Change putIfDifferent(String path, File file) {
            (add(path, file) ? supplied : unchanged).add(path);
            return this;
        }

        Change delete(Collection<String> paths) {
            deletes.addAll(paths);
            return this;
        }

        /** A node that lacks an intact source rejects the copy, unless it happens to have the bytes. */
        Change copy(String from, String to, File file) {
            if (!add(to, file)) {
                unchanged.add(to);
            }
            boolean isSafe = running().stream()
                    .anyMatch(
                            node -> node.hasIntact(from) && (node == through || filter(node.number, to, file.tier())));
            return isSafe
                    ? eitherIf(!through.hasIntact(from), ModelExcuse.NODE_STILL_HAD_SOURCE)
                    : atLeast(Outcome.SKIPPED);
        }

        Change move(String from, String to) {
            moves.put(from, to);
            return delete(List.of(from)).copy(from, to, file(from));
        }

        Expectation expect() {
            Set<String> after = new TreeSet<>(files.keySet());
            after.removeAll(deletes);
            after.addAll(puts.keySet());
            if (after.stream().anyMatch(file -> after.stream().anyMatch(other -> other.startsWith(file + "/")))) {
                atLeast(Outcome.REJECTED);
            }
            puts.forEach(this::countHolders);
            return new Expectation(outcome, this::apply, outcome == Outcome.EITHER ? excuse : null);
        }

        /** The first node that puts a content at a path is its origin, and keeps it whatever its filter says. */
        private Node originAfter(String path, File file) {
            return has(path, file.content()) ? origins.getOrDefault(path, through) : through;
        }

        private void countHolders(String path, File file) {
            Node origin = originAfter(path, file);
            long keepers = running().stream()
                    .filter(node -> node == origin || filter(node.number, path, file.tier()))
                    .count();
            if (keepers < copies && running().size() < nodes.size()) {
                atLeast(Outcome.SKIPPED);
            } else if (unchanged.contains(path)) {
                eitherIf(keepers < copies, ModelExcuse.UNCHANGED_FILE_NEEDS_NO_COPIES);
            } else if (keepers < copies) {
                atLeast(Outcome.REJECTED);
            }
        }

        /**
         * The contents of which the change leaves fewer files. The log does not say which of two equal files was moved,
         * and which is gone.
         */
        private Set<Content> reduced() {
            Set<Content> reduced = new HashSet<>();
            moves.forEach((from, to) -> {
                if (files.containsKey(to)
                        && (!moves.containsKey(to) || has(to, file(from).content()))) {
                    reduced.add(file(to).content());
                }
            });
            return reduced;
        }

        private void apply() {
            Set<Content> reduced = reduced();
            puts.forEach((path, file) -> origins.put(path, originAfter(path, file)));
            files.keySet().removeAll(deletes);
            files.putAll(puts);
            supplied.forEach(path -> promised.put(path, copies));
            for (Node node : nodes) {
                node.published.values().forEach(copy -> allowFor(node, copy, reduced));
                node.trash.forEach(this::allowOtherAttributes);
                // Only the log says what is lost. A node may still keep the bytes from a move or an earlier put.
                puts.keySet().stream().filter(path -> !node.wants(path)).forEach(node::mayPass);
                if (node.isRunning) {
                    node.catchUp(moves.keySet());
                } else {
                    puts.keySet().stream().filter(node::wants).forEach(node::mayPass);
                }
            }
            for (String path : supplied) {
                Copy own = through.published.get(path);
                if (own != null && through.wants(path)) {
                    own.mayBeDamaged = false;
                }
            }
        }

        /** Notes the results that the manual leaves open for a published copy. */
        private void allowFor(Node node, Copy copy, Set<Content> reduced) {
            String target = moves.get(copy.path);
            if (target != null) {
                copy.allowIf(
                        !node.isRunning || !node.wants(target) || reduced.contains(copy.file.content()),
                        ModelExcuse.MOVE_WAS_NOT_RECOGNIZED);
            } else if (!copy.is(copy.path, files.get(copy.path))) {
                copy.allowIf(
                        mayMove.contains(copy.file.content())
                                && puts.values().stream().anyMatch(file -> file.content() == copy.file.content()),
                        ModelExcuse.DELETE_MAY_BE_MOVE);
            } else if (!node.isRunning) {
                allowOtherAttributes(copy);
                copy.allowIf(!node.wants(copy.path), ModelExcuse.EXCLUDED_WHILE_STOPPED);
            }
        }

        private void allowOtherAttributes(Copy copy) {
            File put = puts.get(copy.path);
            copy.mayHaveOtherAttributes |= copy.is(copy.path, put) && !copy.file.equals(put);
        }
    }
}
