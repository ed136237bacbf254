package io.filereplication.model;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.filereplication.CheckCounts;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.cluster.S3Connection;
import io.filereplication.model.Model.Copy;
import io.filereplication.model.Model.File;
import io.filereplication.model.Model.Node;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.apache.ratis.thirdparty.com.google.gson.JsonParser;

/** Compares the nodes with the model. */
final class ModelChecks {
    private static final long MAX_POLL_MILLIS = 200;

    private final Nodes nodes;
    private final Model model;
    /** Each attempt of {@link #eventually} has its own counts, so that only the successful one is counted. */
    private CheckCounts<ModelCheck, ModelExcuse> counts;

    ModelChecks(Nodes nodes, Model model) {
        this.nodes = nodes;
        this.model = model;
        this.counts = nodes.counts;
    }

    /** The nodes differ from the model. Shrinking keeps the check, so that one fault does not turn into another. */
    static final class Difference extends AssertionError {
        final ModelCheck check;

        Difference(ModelCheck check, String message) {
            super(check + ": " + message);
            this.check = check;
        }
    }

    private interface Attempt {
        void run() throws Exception;
    }

    /**
     * Waits until each running node has the manifest, the files and the trash of the model. Then checks the backups.
     */
    void await() throws Exception {
        for (Node node : model.running()) {
            // Otherwise a step without an effect in the model would pass before the node has applied its effect.
            nodes.files(node.number).awaitCurrent().get();
        }
        eventually(() -> {
            Map<String, Integer> intact = new HashMap<>();
            for (Node node : model.running()) {
                require(nodes.group(node.number).fullyCaughtUp(), ModelCheck.READINESS, node, false, true);
                manifest(node);
                disk(node, intact);
                trash(node);
            }
            model.promised.forEach((path, copies) -> {
                int found = intact.getOrDefault(path, 0);
                require(found >= copies, ModelCheck.INTACT_COPIES, path, found, copies);
            });
        });
        model.promised.clear();
        backups();
    }

    private void manifest(Node node) {
        Map<String, File> found = new TreeMap<>();
        for (FileEntry entry : nodes.files(node.number).list("", null, 1_000)) {
            if (isUsers(entry.path().value())) {
                found.put(entry.path().value(), file(entry));
            }
        }
        requireEqual(ModelCheck.MANIFEST, node, found, model.files);
    }

    /** Counts the intact copies that the node will keep. */
    private void disk(Node node, Map<String, Integer> intact) throws IOException {
        Map<String, String> found = read(nodes.root(node.number), ModelChecks::isUsers);
        Map<String, String> expected = new TreeMap<>();
        node.published.forEach((path, copy) -> {
            Content content = copy.file.content();
            if (content.name().equals(found.get(path)) && node.wants(path)) {
                intact.merge(path, 1, Integer::sum);
            }
            boolean isDropped = !found.containsKey(path) && !node.wants(path) && !copy.isSure();
            if (!counts.excuses(ModelExcuse.UNWANTED_COPY_IS_GONE, isDropped)) {
                boolean isDamaged = counts.excuses(
                        ModelExcuse.UNNOTICED_DAMAGE,
                        copy.mayBeDamaged && content.damaged().equals(found.get(path)));
                expected.put(path, isDamaged ? content.damaged() : content.name());
            }
        });
        requireEqual(ModelCheck.DISK, node, found, expected);
    }

    private void trash(Node node) {
        FileReplication files = nodes.files(node.number);
        requireTrash("versions", node, copies(files.versions("")), node.versions(path -> true));
        requireTrash(
                "deleted files",
                node,
                copies(files.deleted("")),
                node.versions(path -> !model.files.containsKey(path)));
        requireEqual(ModelCheck.TRASH_HAS_NO_HIDDEN_FILE, node, files.versions(FilePath.HIDDEN_PREFIX), List.of());
    }

    /**
     * Also checks the order, because {@code restore} takes the newest version. The time of an optional version is
     * unknown.
     */
    private void requireTrash(String listing, Node node, List<Copy> found, List<Copy> versions) {
        String where = node + " (" + listing + ")";
        List<Copy> expected = versions.stream()
                .sorted(Comparator.comparing(copy -> copy.path))
                .toList();
        List<Copy> unmatched = new ArrayList<>(expected);
        List<Copy> sure = new ArrayList<>();
        for (Copy listed : found) {
            Copy match = unmatched.stream()
                    .filter(copy -> copy.is(listed.path, listed.file))
                    .findAny()
                    .orElse(null);
            require(match != null, ModelCheck.TRASH_HAS_NO_OTHER_VERSION, where, found, expected);
            excuseOf(match, ModelCheck.TRASH_HAS_NO_OTHER_VERSION).ifPresent(counts::used);
            require(
                    match.file.equals(listed.file) || mayHaveOtherAttributes(match),
                    ModelCheck.TRASH_HAS_LAST_ATTRIBUTES,
                    where,
                    found,
                    expected);
            unmatched.remove(match);
            if (match.isSure()) {
                sure.add(match);
            }
        }
        for (Copy copy : expected) {
            boolean isLost =
                    excuseOf(copy, ModelCheck.TRASH_HAS_NO_OTHER_VERSION).isEmpty();
            if (isLost) {
                require(
                        !unmatched.contains(copy) || mayBeMissing(copy),
                        ModelCheck.TRASH_HAS_LOST_VERSION,
                        where,
                        found,
                        expected);
            }
        }
        require(
                sure.equals(expected.stream().filter(Copy::isSure).toList()),
                ModelCheck.TRASH_IS_IN_ORDER,
                where,
                found,
                expected);
    }

    private boolean mayHaveOtherAttributes(Copy copy) {
        return counts.excuses(ModelExcuse.ATTRIBUTES_WERE_MISSED, copy.mayHaveOtherAttributes)
                || counts.excuses(ModelExcuse.OLDER_DUPLICATE_IS_LISTED, !copy.hasKnownAttributes());
    }

    private boolean mayBeMissing(Copy copy) {
        Optional<ModelExcuse> excuse = excuseOf(copy, ModelCheck.TRASH_HAS_LOST_VERSION);
        excuse.ifPresent(counts::used);
        return excuse.isPresent() || counts.excuses(ModelExcuse.VERSION_WAS_DAMAGED, copy.mayBeDamaged);
    }

    private static Optional<ModelExcuse> excuseOf(Copy copy, ModelCheck check) {
        return copy.excuses.stream().filter(excuse -> excuse.check == check).findFirst();
    }

    private void backups() throws IOException {
        Map<Integer, Map<String, String>> found = new TreeMap<>();
        for (int number = 0; number < nodes.backups.size(); number++) {
            if (Files.exists(nodes.backups.get(number))) {
                found.put(number, read(nodes.backups.get(number), ModelChecks::isUsers));
            }
        }
        Map<Integer, Map<String, String>> expected = new TreeMap<>();
        for (Model.Backup backup : model.backups) {
            Map<String, String> contents = new TreeMap<>();
            backup.files()
                    .forEach((path, file) -> contents.put(path, file.content().name()));
            expected.put(backup.number(), contents);
        }
        requireEqual(ModelCheck.BACKUPS, "the disk", found, expected);
    }

    /** Ends rounds until {@code kept/} is empty, and {@code trash/} has no bytes that no user has lost. */
    void awaitCollected(int through) throws Exception {
        eventually(() -> {
            var _ = nodes.group(through).endRound();
            for (Node node : model.running()) {
                nodes.files(node.number).awaitCurrent().get();
                nodes.group(node.number).runCatchUp();
            }
            for (Node node : model.running()) {
                Path own = nodes.root(node.number).resolve(Nodes.OWN_DIRECTORY);
                requireEqual(
                        ModelCheck.KEPT_FILES_ARE_COLLECTED, node, read(own.resolve("kept"), name -> true), Map.of());
                Map<String, String> found = read(own.resolve("trash"), name -> !name.endsWith("/list"));
                List<String> surplus = new ArrayList<>();
                found.values().forEach(content -> surplus.add(content.replace("damaged ", "")));
                node.trash.forEach(copy -> Collections.nCopies(
                                1 + copy.duplicates, copy.file.content().name())
                        .forEach(surplus::remove));
                require(surplus.isEmpty(), ModelCheck.TRASH_HAS_NO_SURPLUS_BYTES, node, found, node.trash);
            }
        });
    }

    void listTrash(Node node) throws Exception {
        List<Copy> found = new ArrayList<>();
        for (String line : nodes.fr(node.number, "restore", "--list", "--replace", "--json")
                .lines()
                .toList()) {
            JsonObject json = JsonParser.parseString(line).getAsJsonObject();
            Map<String, String> attributes = new HashMap<>();
            json.getAsJsonObject("attributes")
                    .asMap()
                    .forEach((key, value) -> attributes.put(key, value.getAsString()));
            found.add(new Copy(
                    json.get("path").getAsString(), file(json.get("size_bytes").getAsLong(), attributes)));
        }
        requireTrash("restore --list", node, found, node.versions(path -> true));
    }

    /** Lists a bucket, and gets each object of which the node has an intact copy. */
    void readObjects(Node node) throws Exception {
        List<String> listed =
                nodes.s3(node.number, "GET", "shop?list-type=2", Map.of(), new byte[0]).all("Key").stream()
                        .filter(key -> !key.endsWith("/"))
                        .map(key -> "shop/" + key)
                        .toList();
        requireEqual(ModelCheck.S3_LISTING, node, listed, model.paths("shop/"));
        for (String path : listed) {
            if (node.hasIntact(path) && node.wants(path)) {
                S3Connection.Reply reply = nodes.s3(node.number, "GET", path, Map.of(), new byte[0]);
                String content = Content.describe(reply.body().getBytes(ISO_8859_1));
                String note = reply.head().headers().getOrDefault("x-amz-meta-note", "");
                File file = model.file(path);
                requireEqual(
                        ModelCheck.S3_OBJECT,
                        node,
                        List.of(path, content, note),
                        List.of(path, file.content().name(), file.note()));
            }
        }
    }

    /** The model has neither the nodes' own files, nor S3's parts and markers. All of them begin with a dot. */
    private static boolean isUsers(String path) {
        return !path.startsWith(".");
    }

    private static Map<String, String> read(Path directory, Predicate<String> chosen) throws IOException {
        Map<String, String> contents = new TreeMap<>();
        for (Map.Entry<String, Path> file : Nodes.list(directory).entrySet()) {
            try {
                if (chosen.test(file.getKey())) {
                    contents.put(file.getKey(), Content.describe(Files.readAllBytes(file.getValue())));
                }
            } catch (IOException e) {
                contents.put(file.getKey(), e.toString()); // the node has moved it meanwhile
            }
        }
        return contents;
    }

    private static List<Copy> copies(List<DeletedFile> files) {
        return files.stream()
                .map(file -> new Copy(file.entry().path().value(), file(file.entry())))
                .toList();
    }

    static File file(FileEntry entry) {
        return file(entry.sizeBytes(), entry.attributes().asMap());
    }

    /** S3 stores its metadata as lines of the attribute {@code s3.0}. */
    private static File file(long sizeBytes, Map<String, String> attributes) {
        String note = attributes.getOrDefault("s3.0", "").replace("+note:", "");
        return new File(Content.ofSize(sizeBytes), attributes.getOrDefault("tier", ""), note);
    }

    private void eventually(Attempt attempt) throws Exception {
        Deadline deadline = new Deadline(System::nanoTime, nodes.timeout);
        for (long pause = 5; ; pause = Math.min(2 * pause, MAX_POLL_MILLIS)) {
            // Read first, so that a pause of the whole process does not end the wait.
            boolean isLast = deadline.isOver();
            try {
                counts = ModelExcuse.newCounts();
                attempt.run();
                nodes.counts.add(counts);
                return;
            } catch (Difference e) {
                if (isLast) {
                    throw e;
                }
            } finally {
                counts = nodes.counts;
            }
            Thread.sleep(pause);
        }
    }

    private void requireEqual(ModelCheck check, Object where, Object found, Object expected) {
        require(found.equals(expected), check, where, found, expected);
    }

    private void require(boolean holds, ModelCheck check, Object where, Object found, Object expected) {
        if (counts.fails(check, !holds)) {
            throw new Difference(check, where + " has " + found + ", but the model has " + expected);
        }
    }
}
