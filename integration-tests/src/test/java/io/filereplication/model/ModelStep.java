package io.filereplication.model;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.DeletedFile;
import io.filereplication.EmptiedTrash;
import io.filereplication.FilePath;
import io.filereplication.model.Model.Change;
import io.filereplication.model.Model.Expectation;
import io.filereplication.model.Model.File;
import io.filereplication.model.Model.Node;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * One action of a user or of fate, with its meaning in the model and its execution on the nodes. A step is valid in any
 * state, so any part of a sequence can run. A name that ends with a slash is a directory, which only commands accept.
 */
sealed interface ModelStep {
    enum Door {
        API,
        COMMAND,
        S3,
        /** A multipart upload. */
        PARTS
    }

    /** The node that the step uses. The step is skipped if the node is stopped. */
    int node();

    /** Does not change the model. */
    Expectation expect(Model model);

    /**
     * Executes the step.
     *
     * @param model the state before the step
     * @throws Nodes.Rejected or an exception of the API, if the step has no effect
     */
    void run(Nodes nodes, Model model) throws Exception;

    /** The label is the tier, or for S3 the note, which is never empty. S3 always requires a majority. */
    record Put(int node, Door door, String path, Content content, String label, int copies) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            File file = switch (door) {
                case API, COMMAND -> new File(content, label, "");
                case S3, PARTS -> new File(content, model.tier(path), label);
            };
            return model.change(node).put(path, file).copies(copies).expect();
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            Path source = nodes.source(content);
            switch (door) {
                case API ->
                    nodes.change(
                            node,
                            change -> change.put(FilePath.of(path), source, Nodes.tier(label))
                                    .copies(copies));
                case COMMAND -> nodes.fr(node, "put", source, path, "--copies", copies, Nodes.tierOption(label));
                case S3 -> nodes.s3(node, "PUT", path, Nodes.note(label), content.bytes());
                case PARTS -> nodes.complete(node, nodes.upload(node, path, content, label));
            }
        }
    }

    /** The API gives the target the label as its tier. S3 makes a label the note, and keeps the note without one. */
    record Copy(int node, Door door, String from, String to, String label) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            if (door == Door.COMMAND) {
                return copyOrMove(model, node, from, to, false);
            }
            File source = model.files.get(from);
            if (source == null
                    || (door == Door.S3
                            && label.isEmpty()
                            && (from.equals(to) || source.note().isEmpty()))) {
                return Expectation.SKIPPED;
            }
            File copy = door == Door.API
                    ? new File(source.content(), label, "")
                    : new File(
                            source.content(),
                            source.tier().isEmpty() ? model.tier(to) : source.tier(),
                            label.isEmpty() ? source.note() : label);
            return model.change(node).copy(from, to, copy).expect();
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            switch (door) {
                case API ->
                    nodes.change(
                            node, change -> change.copy(nodes.entry(node, from), FilePath.of(to), Nodes.tier(label)));
                case COMMAND -> nodes.fr(node, "cp", "-r", "--force", from, to);
                case S3, PARTS -> {
                    Map<String, String> headers = new TreeMap<>(Nodes.note(label));
                    headers.put("x-amz-copy-source", from);
                    headers.put("x-amz-metadata-directive", label.isEmpty() ? "COPY" : "REPLACE");
                    nodes.s3(node, "PUT", to, headers, new byte[0]);
                }
            }
        }
    }

    record Move(int node, Door door, String from, String to) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            if (door == Door.COMMAND) {
                return copyOrMove(model, node, from, to, true);
            }
            return model.files.containsKey(from) && !from.equals(to)
                    ? model.change(node).move(from, to).expect()
                    : Expectation.SKIPPED;
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            if (door == Door.COMMAND) {
                nodes.fr(node, "mv", "-r", "--force", from, to);
            } else {
                nodes.change(node, change -> change.move(nodes.entry(node, from), FilePath.of(to)));
            }
        }
    }

    /**
     * The meaning of {@code cp} and {@code mv}. A file goes into a target that is a directory, and no target may be
     * inside the source.
     */
    private static Expectation copyOrMove(Model model, int node, String from, String to, boolean isMove) {
        Change change = model.change(node);
        String source = from.endsWith("/") ? from : from + "/";
        for (String path : model.paths(from)) {
            String target = from.endsWith("/")
                    ? to + path.substring(from.length())
                    : model.paths(to + "/").isEmpty() ? to : to + path.substring(path.lastIndexOf('/'));
            if (target.equals(path)) {
                return Expectation.SKIPPED;
            }
            if ((target + "/").startsWith(source)) {
                return Expectation.REJECTED;
            }
            change = isMove ? change.move(path, target) : change.copy(path, target, model.file(path));
        }
        return model.paths(from).isEmpty() ? Expectation.SKIPPED : change.expect();
    }

    record Delete(int node, Door door, String name) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            List<String> paths = model.paths(name);
            return paths.isEmpty()
                    ? Expectation.SKIPPED
                    : model.change(node).delete(paths).expect();
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            switch (door) {
                case API -> nodes.files(node).delete(FilePath.of(name));
                // Without the slash, "shop" is also the beginning of "shop-old".
                case COMMAND -> nodes.fr(node, "rm", "-r", name.replaceFirst("/$", ""));
                case S3, PARTS -> nodes.s3(node, "DELETE", name, Map.of(), new byte[0]);
            }
        }
    }

    /** A sync. If {@code isUnmounted}, the source has an empty directory {@code d}, unless the tree uses that name. */
    record Sync(
            int node, String directory, Map<String, Content> tree, boolean isUnmounted, String tier, boolean deletes)
            implements ModelStep {
        private boolean hasEmptyDirectory() {
            return isUnmounted && tree.keySet().stream().noneMatch(name -> name.startsWith("d"));
        }

        @Override
        public Expectation expect(Model model) {
            Change change = model.change(node);
            tree.forEach((name, content) -> change.putIfDifferent(directory + name, new File(content, tier, "")));
            List<String> surplus = model.paths(directory).stream()
                    .filter(path -> deletes && !tree.containsKey(path.substring(directory.length())))
                    .filter(path -> !(hasEmptyDirectory() && (path + "/").startsWith(directory + "d/")))
                    .toList();
            return change.delete(surplus).asSync(directory).expect();
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            Path source = nodes.tree(tree);
            if (hasEmptyDirectory()) {
                Files.createDirectory(source.resolve("d"));
            }
            nodes.fr(node, "sync", source, directory, "--cache=off", deletes ? "--delete" : "", Nodes.tierOption(tier));
        }
    }

    /** The API restores the oldest version of a file, and the command the newest of each. */
    record Restore(int node, Door door, String name, boolean replaces) implements ModelStep {
        private Map<String, Model.Copy> chosen(Model model) {
            Map<String, Model.Copy> chosen = new TreeMap<>();
            for (Model.Copy version : versions(model)) {
                chosen.merge(version.path, version, (older, newer) -> door == Door.API ? older : newer);
            }
            chosen.keySet().removeIf(path -> !replaces && model.files.containsKey(path));
            return chosen;
        }

        private List<Model.Copy> versions(Model model) {
            return model.node(node).versions(path -> Model.covers(name, path));
        }

        @Override
        public Expectation expect(Model model) {
            Change change = model.change(node).asRestore();
            for (Model.Copy version : chosen(model).values()) {
                if (!version.hasKnownAttributes() || (door == Door.COMMAND && !version.isSure())) {
                    return Expectation.SKIPPED;
                }
                change.put(version.path, version.file)
                        .eitherIf(!version.isSure(), ModelExcuse.RESTORE_OF_UNCERTAIN_VERSION);
            }
            return chosen(model).isEmpty() ? Expectation.REJECTED : change.expect();
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            if (door == Door.COMMAND && !namesLostVersion(nodes)) {
                nodes.fr(node, "restore", name, replaces ? "--replace" : "", "--since=1d");
                return;
            }
            Map<String, Model.Copy> chosen = chosen(model);
            List<DeletedFile> versions = nodes.files(node).versions(name).stream()
                    .filter(file -> {
                        String path = file.entry().path().value();
                        return chosen.containsKey(path) && chosen.get(path).is(path, ModelChecks.file(file.entry()));
                    })
                    .toList();
            if (versions.isEmpty()) {
                throw new Nodes.Rejected("the trash has no such version");
            }
            nodes.change(node, change -> {
                for (DeletedFile version : versions) {
                    FilePath path = version.entry().path();
                    change.restore(version).expect(path, nodes.files(node).get(path));
                }
                return change;
            });
        }

        /** The model knows only the versions that a node keeps, so the API restores them in such a case. */
        private boolean namesLostVersion(Nodes nodes) throws Exception {
            try {
                nodes.fr(node, "restore", name, replaces ? "--replace" : "", "--since=1d", "--dry-run");
                return false;
            } catch (Nodes.Rejected e) {
                return e.getMessage().contains("is not restored, because this node does not keep");
            }
        }
    }

    /** An empty name is the whole trash. Any other is a file or a directory. A stopped node keeps its trash. */
    record EmptyTrash(int node, Door door, String name) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            if (door == Door.COMMAND && !model.running().equals(model.nodes)) {
                return Expectation.SKIPPED;
            }
            return Expectation.done(() -> model.running()
                    .forEach(each ->
                            each.trash.removeIf(copy -> name.isEmpty() || (copy.path + "/").startsWith(name + "/"))));
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            if (door == Door.COMMAND) {
                nodes.fr(node, "trash", "empty", name);
                return;
            }
            List<EmptiedTrash> results = name.isEmpty()
                    ? nodes.files(node).emptyTrash()
                    : nodes.files(node).emptyTrash(name);
            assertThat(results.stream().map(EmptiedTrash::isComplete))
                    .as("%s", results)
                    .containsExactlyElementsOf(
                            model.nodes.stream().map(each -> each.isRunning).toList());
        }
    }

    /**
     * The prefix is a text, not a directory. Each node has its own directory of backups. A {@code keep} of 0 prunes
     * nothing.
     */
    record BackUp(int node, String prefix, int keep) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            return model.files.keySet().stream()
                            .anyMatch(path ->
                                    path.startsWith(prefix) && model.node(node).wants(path))
                    ? Expectation.done(() -> model.node(node).backUp(prefix, keep))
                    : Expectation.REJECTED;
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            nodes.backUp(node, prefix.isEmpty() ? "" : "--prefix=" + prefix, keep == 0 ? "" : "--keep=" + keep);
        }
    }

    /** Prunes the series of one prefix, or with {@code *} all series. */
    record Prune(int node, String prefix, int keep) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            return model.backups.stream().noneMatch(backup -> backup.node() == node)
                    ? Expectation.SKIPPED
                    : Expectation.done(() -> model.prune(
                            backup -> backup.node() == node && (prefix.equals("*") || prefix.equals(backup.prefix())),
                            keep));
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            nodes.fr(
                    node,
                    "backup",
                    nodes.backupsOf(node),
                    "--prune",
                    "--keep",
                    keep,
                    prefix.equals("*") ? "" : "--prefix=" + prefix);
        }
    }

    record RestoreBackup(int node, boolean isNewest, boolean deletes) implements ModelStep {
        private Model.Backup backup(Model model) {
            return model.backups.get(isNewest ? model.backups.size() - 1 : 0);
        }

        @Override
        public Expectation expect(Model model) {
            if (model.backups.isEmpty()) {
                return Expectation.SKIPPED;
            }
            Model.Backup backup = backup(model);
            Change change = model.change(node).asRestore();
            backup.files().forEach(change::putIfDifferent);
            List<String> surplus = model.files.keySet().stream()
                    .filter(path -> deletes
                            && path.startsWith(backup.prefix())
                            && !backup.files().containsKey(path))
                    .toList();
            return change.delete(surplus).expect();
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            Path backup = nodes.backups.get(backup(model).number());
            nodes.fr(
                    node,
                    "restore",
                    "--from",
                    backup,
                    "--replace",
                    deletes ? "--delete" : "",
                    deletes ? "--force" : "");
        }
    }

    /** Aborts an upload, or leaves it open. Neither changes a file. */
    record Abandon(int node, String path, Content content, boolean aborts) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            return model.paths(path + "/").isEmpty()
                            && model.files.keySet().stream().noneMatch(file -> path.startsWith(file + "/"))
                    ? Expectation.done(() -> {})
                    : Expectation.SKIPPED;
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            Nodes.Upload upload = nodes.upload(node, path, content, "");
            if (aborts) {
                nodes.s3(node, "DELETE", upload.target(), Map.of(), new byte[0]);
            }
        }
    }

    /** Creates or deletes a folder of S3, which is no file. */
    record Folder(int node, String method) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            return Expectation.done(() -> {});
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            nodes.s3(node, method, "shop/folder/", Map.of(), new byte[0]);
        }
    }

    /** Stops the node. It starts again at once, or with the next {@link StartAll}. */
    record Stop(int node, boolean restarts) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            return model.mayFail(model.node(node))
                    ? Expectation.done(() -> model.node(node).isRunning = restarts)
                    : Expectation.SKIPPED;
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            nodes.stop(node);
            if (restarts) {
                nodes.startAll();
            }
        }
    }

    record StartAll(int node) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            if (model.running().equals(model.nodes)) {
                return Expectation.SKIPPED;
            }
            return Expectation.done(() -> model.nodes.forEach(each -> {
                each.isRunning = true;
                each.catchUp(Set.of());
            }));
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            nodes.startAll();
        }
    }

    /** Changes a byte of a published file, and leaves its size, inode and time. */
    record Damage(int node, String path) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            Node victim = model.node(node);
            Model.Copy copy = victim.published.get(path);
            if (copy == null
                    || copy.file.content() == Content.EMPTY
                    || !victim.hasIntact(path)
                    || !model.mayFail(victim)
                    || model.nodes.stream().noneMatch(other -> other != victim && other.hasIntact(path))) {
                return Expectation.SKIPPED;
            }
            return Expectation.done(() -> {
                copy.mayBeDamaged = true;
                // A file in the trash may be another name of a published one.
                damageTrash(victim, copy.file.content());
            });
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            nodes.damage(nodes.root(node).resolve(path), model.file(path).content());
        }
    }

    /** Damages each file with this content that the node has, but does not publish. */
    record DamageTrash(int node, Content content) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            Node victim = model.node(node);
            return content != Content.EMPTY && victim.trash.stream().anyMatch(copy -> copy.file.content() == content)
                    ? Expectation.done(() -> {
                        damageTrash(victim, content);
                        victim.published
                                .values()
                                .forEach(copy -> copy.mayHaveDamagedTwin |= copy.file.content() == content);
                    })
                    : Expectation.SKIPPED;
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            nodes.damageUnpublished(node, content);
        }
    }

    private static void damageTrash(Node node, Content content) {
        node.trash.forEach(copy -> copy.mayBeDamaged |= copy.file.content() == content);
    }

    /** Repairs the damaged files that the node wants. */
    record Verify(int node) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            Node victim = model.node(node);
            List<Model.Copy> damaged = victim.published.values().stream()
                    .filter(copy -> copy.mayBeDamaged && victim.wants(copy.path))
                    .toList();
            return damaged.isEmpty()
                    ? Expectation.SKIPPED
                    : Expectation.done(() -> damaged.forEach(copy -> copy.mayBeDamaged = false));
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            nodes.fr(node, "verify");
        }
    }

    /**
     * Ends the round and collects, as the nodes would within a minute. Afterwards the disks have only published files
     * and the trash.
     */
    record Collect(int node) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            return Expectation.done(() -> {});
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            new ModelChecks(nodes, model).awaitCollected(node);
        }
    }

    /** Reads the files and the trash through an interface that {@link ModelChecks#await} does not use. */
    record Read(int node, Door door) implements ModelStep {
        @Override
        public Expectation expect(Model model) {
            return Expectation.done(() -> {});
        }

        @Override
        public void run(Nodes nodes, Model model) throws Exception {
            if (door == Door.COMMAND) {
                new ModelChecks(nodes, model).listTrash(model.node(node));
            } else {
                new ModelChecks(nodes, model).readObjects(model.node(node));
            }
        }
    }
}
