package io.filereplication.operator;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cluster.Commands.Result;
import io.filereplication.cluster.TestCluster;
import io.filereplication.operator.Ledger.Outcome;
import io.filereplication.operator.Ledger.Sample;
import io.filereplication.operator.Server.Problem;
import io.filereplication.operator.Server.Status;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.Value;

/**
 * The procedures of docs/runbook.md for embedded servers, as they are written there. The comments name their sections.
 */
final class RunbookProcedures {
    private final Servers cluster;
    private final ApplicationGroup application;
    private final Promise promise;
    private final Random random;

    RunbookProcedures(Servers cluster, Promise promise, Random random) {
        this.cluster = cluster;
        this.application = cluster.application;
        this.promise = promise;
        this.random = random;
    }

    /** "The file group has different members". The status is that of a server that stays. */
    static boolean allowsStop(Status status, Server removed) {
        return status.isHealthy() && !status.members().contains(removed.id());
    }

    /** Erases each removed server as soon as the status allows it, so that a wrong permission loses its copies. */
    void retireRemovedServers() throws IOException, InterruptedException {
        cluster.start(cluster.installed());
        application.settle();
        until(cluster.settings.bound(), () -> {
            followProblems();
            return retire();
        });
    }

    private Optional<String> retire() throws IOException {
        for (Server server : cluster.removed()) {
            Server asked = anyMember();
            Status status = asked.status();
            if (!allowsStop(status, server)) {
                return Optional.of(server + " must keep running, because " + asked + " has " + status);
            }
            cluster.diary.accept(asked + " allows the stop of " + server);
            if (random.nextBoolean()) {
                server.stop();
            }
            cluster.erase(server);
        }
        return Optional.empty();
    }

    /** See {@link Cluster.Round#repair}. */
    void repair(Duration bound) throws IOException, InterruptedException {
        cluster.start(cluster.installed());
        for (Server member : application.members()) {
            if (!cluster.installed().contains(member)) {
                cluster.diary.accept("remove the lost " + member);
                application.remove(member);
            }
        }
        application.settle();
        until(bound, () -> {
            followProblems();
            while (application.members().size() < Servers.SIZE) {
                Server spare = cluster.install();
                cluster.diary.accept("add " + spare);
                cluster.start(List.of(spare));
                application.add(spare);
                application.settle();
            }
            Optional<String> obstacle = retire();
            for (Server server : application.members()) {
                obstacle = obstacle.isPresent() ? obstacle : obstacle(server);
            }
            return obstacle.isPresent() || application.increment()
                    ? obstacle
                    : Optional.of("the application accepts no write");
        });
    }

    /** Does what the status of each member asks for. */
    private void followProblems() throws IOException, InterruptedException {
        for (Server server : application.members()) {
            Status status = server.status();
            Optional<Problem> problem = status.problem(
                    "log_lost",
                    "log_damaged",
                    "raft_stopped",
                    "log_unwritable",
                    "root_replaced",
                    "history_mismatch",
                    "application_group_closed");
            problem.ifPresent(found -> cluster.diary.accept(server + " says: " + found.sentence()));
            switch (problem.map(Problem::code).orElse("")) {
                case "log_lost", "log_damaged" -> {
                    // "Embedded servers": the files have no id of their own, so the application replaces the server.
                    application.remove(server);
                    application.settle();
                    cluster.erase(server);
                }
                case "raft_stopped", "log_unwritable", "application_group_closed" -> cluster.restart(server);
                case "root_replaced" ->
                    cluster.diary.accept(server.fr("verify", "--accept").toString());
                case "history_mismatch" -> {
                    if (promise.keepsLog()) {
                        throw new Violation(server + " has files of another history, without a recovery");
                    }
                    cluster.diary.accept(server.fr("verify", "--accept").toString());
                }
                default -> {}
            }
        }
    }

    /** Returns the reason why the member is not healthy, accepts no put, or has files that differ from its manifest. */
    private Optional<String> obstacle(Server server) throws IOException {
        Status status = server.status();
        if (!status.isHealthy() || status.members().size() != Servers.SIZE) {
            return Optional.of(server + " has " + status);
        }
        CompletableFuture<Outcome> put = server.process().workload().put(Workload.KEEP);
        if (!Repair.succeeds(put)
                || put.join() != Outcome.DONE
                || !server.process().isCurrent()) {
            return Optional.of("a put through " + server + " fails");
        }
        Result verify = server.fr("verify");
        if (verify.code() != 0) {
            return Optional.of(verify.toString());
        }
        try {
            Map<FilePath, Sha256> found = Views.digests(server.storageRoot());
            Map<FilePath, Sha256> expected =
                    ManifestCheck.digests(manifest(server).files(), file -> true);
            return Optional.of("on the disk of " + server + ", " + ManifestCheck.differences(found, expected))
                    .filter(_ -> !found.equals(expected));
        } catch (NoSuchFileException e) {
            return Optional.of(server + " still deletes files");
        }
    }

    private static Sample manifest(Server server) {
        return server.process().lastSample().orElseThrow();
    }

    /** "Embedded servers", after the files have lost their quorum for good. */
    String recover() throws IOException, InterruptedException {
        Server witness = application.members().get(0);
        Polling.await(
                cluster.settings.bound(),
                "the problem no_leader",
                () -> witness.status().problem("no_leader"));
        Sample before = manifest(witness);
        require(witness, "backup", cluster.directory.resolve("saved"), "--local", "--wait", "1s");
        TestCluster.together(cluster.installed(), Server::stop);

        Map<Server, Map<String, Value>> reports = new HashMap<>();
        for (Server server : cluster.installed()) {
            Result report = server.fr("member", "recover", "--json");
            cluster.diary.accept(server + ": " + (report.out() + report.err()).strip());
            if (report.code() == 0) {
                reports.put(server, Server.json(report));
            }
        }
        Server survivor = reports.keySet().stream()
                .max(Comparator.<Server>comparingDouble(
                                server -> reports.get(server).get("last_term").getNumberValue())
                        .thenComparingDouble(
                                server -> reports.get(server).get("last_index").getNumberValue()))
                .orElseThrow(() -> new Violation("No server can be recovered"));
        boolean areOthersLost = cluster.installed().size() == 1;
        if (areOthersLost) {
            application.recover(survivor);
        }
        require(survivor, "member", "recover", "--force");
        promise.recovered(survivor.id());
        cluster.start(List.of(survivor));
        require(
                survivor,
                "put",
                Files.writeString(cluster.directory.resolve("source"), "" + random.nextLong()),
                "recovered");
        Recovery.requireKept(before, manifest(survivor).files());

        for (Server other : cluster.installed()) {
            if (!other.equals(survivor)) {
                DiskImage.delete(other.logOfFiles());
            }
        }
        if (areOthersLost) {
            // "A file is unavailable"
            for (Value path :
                    reports.get(survivor).get("missing").getListValue().getValuesList()) {
                cluster.diary.accept(survivor.fr("rm", path.getStringValue()).toString());
            }
        }
        return survivor + " was recovered";
    }

    /** "Rotate the secret" */
    void rotateSecret() throws IOException, InterruptedException {
        String old = cluster.secrets();
        String next = "k" + random.nextInt(Integer.MAX_VALUE) + ":"
                + "%016x".formatted(random.nextLong()).repeat(4) + "\n";
        for (String lines : List.of(old + next, next + old, next)) {
            cluster.distribute(lines);
            Polling.pause(Duration.ofSeconds(2));
        }
    }

    /** The commands for files, and "Undo a delete" from the trash and from a backup. The clients go on meanwhile. */
    void useCommands() throws IOException, InterruptedException {
        Path scratch = Files.createTempDirectory(cluster.directory, "commands");
        String top = scratch.getFileName() + "/";
        Path source = scratch.resolve("source");
        for (String name : List.of("a.csv", "2026/b.csv", "2026/large.parquet")) {
            byte[] content = new byte[name.contains("large") ? 3_000_000 : 100];
            random.nextBytes(content);
            Files.createDirectories(source.resolve(name).getParent());
            Files.write(source.resolve(name), content);
        }
        require(anyMember(), "sync", source, top + "synced/", "--cache", "off");
        require(currentMember(), "cp", "-r", top + "synced/", top + "draft/");
        require(currentMember(), "mv", "-r", top + "draft/", top + "reports/");
        requireFiles(top + "reports/", source);

        Server owner = anyMember();
        Files.writeString(
                Files.createDirectories(owner.storageRoot().resolve(top + "history"))
                        .resolve("old.csv"),
                top);
        require(owner, "register", top + "history/");
        require(currentMember(), "view", top, scratch.resolve("view"));
        ManifestCheck.requireEqual(
                "The view", Views.digests(scratch.resolve("view").resolve(top + "synced")), Views.digests(source));
        ManifestCheck.requireEqual(
                "The view",
                Views.digests(scratch.resolve("view").resolve(top + "history")),
                Views.digests(owner.storageRoot().resolve(top + "history")));

        Server deleter = currentMember();
        require(deleter, "catch-up");
        require(deleter, "rm", "-r", top + "reports/");
        require(deleter, "restore", top + "reports/", "--since", "1h");
        requireFiles(top + "reports/", source);

        Path backups = scratch.resolve("backups");
        Server saver = anyMember();
        long index = (long) Server.json(require(saver, "backup", backups, "--json"))
                .get("log_index")
                .getNumberValue();
        try (Stream<Path> names = Files.list(backups)) {
            Path backup = names.filter(name -> name.getFileName().toString().endsWith("Z"))
                    .findAny()
                    .orElseThrow();
            saver.process().workload().views().add(cluster.clients.ledger.get(), "backup", index, backup);
        }
        require(currentMember(), "rm", "-r", top);
        require(anyMember(), "trash", "empty", top);
        require(currentMember(), "restore", "--from", backups, top);
        requireFiles(top + "reports/", source);

        Result addition = anyMember()
                .fr(
                        "member",
                        "add",
                        "stranger=" + owner.address() + ":"
                                + Server.port(owner.peer().getDataStreamAddress()));
        Result removal = anyMember().fr("member", "remove", owner.id());
        if (!addition.err().contains("would undo") || !removal.err().contains("would undo")) {
            throw new Violation(
                    "A change that contradicts the application is not rejected: " + addition + " " + removal);
        }
        DiskImage.delete(scratch);
    }

    private void requireFiles(String prefix, Path expected) throws IOException, InterruptedException {
        Path copy = expected.resolveSibling("copy");
        require(currentMember(), "get", "-r", prefix, copy);
        ManifestCheck.requireEqual("The directory " + prefix, Views.digests(copy), Views.digests(expected));
        DiskImage.delete(copy);
    }

    private Server anyMember() {
        return application.members().get(random.nextInt(application.members().size()));
    }

    /** A member whose manifest has the result of the last command. */
    private Server currentMember() throws InterruptedException {
        Server server = anyMember();
        if (!Polling.until(cluster.settings.bound(), server.process()::isCurrent)) {
            throw new Violation(server + " does not follow the log");
        }
        return server;
    }

    private Result require(Server server, Object... words) {
        Result result = server.fr(words);
        if (result.code() != 0) {
            throw new Violation("A command on " + server + " has failed: " + result);
        }
        return result;
    }

    private interface Attempt {
        /** Returns the obstacle. */
        Optional<String> run() throws IOException, InterruptedException;
    }

    private void until(Duration bound, Attempt attempt) throws IOException, InterruptedException {
        Deadline deadline = Polling.deadline(bound);
        for (Optional<String> obstacle = attempt.run(); obstacle.isPresent(); obstacle = attempt.run()) {
            if (deadline.isOver()) {
                throw new Violation("The runbook has not helped within " + bound.toSeconds() + " s: " + obstacle.get());
            }
            Polling.pause(cluster.settings.electionTimeout()); // A status costs each server processor time.
        }
    }
}
