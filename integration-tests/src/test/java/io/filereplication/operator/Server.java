package io.filereplication.operator;

import io.filereplication.cluster.Commands.Result;
import io.filereplication.cluster.Fr;
import io.filereplication.cluster.Member;
import java.io.IOException;
import java.io.Reader;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.stream.Collectors;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.com.google.protobuf.Struct;
import org.apache.ratis.thirdparty.com.google.protobuf.Value;

/**
 * A machine of the {@link Application}: a disk, the process while it runs, and {@code fr} on that machine. One thread
 * uses it at a time.
 */
final class Server extends Member {
    private final Duration electionTimeout;
    private Map<String, String> firstPeers = Map.of();
    private volatile Optional<ApplicationProcess> process = Optional.empty();

    /**
     * The output of {@code fr status --json}.
     *
     * @param isHealthy true if {@code --check} would succeed
     * @param members the servers that the status lists
     * @param problems those of the server that was asked
     */
    record Status(boolean isHealthy, List<String> members, String leader, List<Problem> problems) {
        Optional<Problem> problem(String... codes) {
            return problems.stream()
                    .filter(problem -> List.of(codes).contains(problem.code()))
                    .findFirst();
        }
    }

    /** {@code keep} is the fact of that name, or empty. */
    record Problem(String code, String sentence, String keep) {}

    Server(RaftPeer peer, Path disk, Duration electionTimeout) {
        super(peer, disk, new RaftProperties());
        this.electionTimeout = electionTimeout;
    }

    /** Without this call, the server starts without peers. */
    void found(List<Server> first) {
        firstPeers = first.stream().collect(Collectors.toMap(Server::id, Server::address));
    }

    String address() {
        return peer().getAddress();
    }

    /** The directory of {@code setFiles}. */
    Path data() {
        return directory().resolve("data");
    }

    @Override
    public Path storageRoot() {
        return data().resolve("files");
    }

    /** The id of the file group, from the place that the runbook names. */
    String fileGroup() throws IOException {
        Properties description = new Properties();
        try (Reader reader = Files.newBufferedReader(data().resolve("control.properties"))) {
            description.load(reader);
        }
        return description.getProperty("node.group");
    }

    Path logOfFiles() throws IOException {
        return raftDirectory().resolve(fileGroup());
    }

    /** Outside of the disk, which may be lost. */
    @Override
    public Path log() {
        return directory().resolveSibling(id() + ".log");
    }

    @Override
    public boolean isRunning() {
        return process.isPresent();
    }

    ApplicationProcess process() {
        return process.orElseThrow();
    }

    void start(Workload.Shared clients, Path s3Keys, long seed) throws IOException, InterruptedException {
        Application.Settings settings = new Application.Settings(
                id(),
                firstPeers,
                port(address()),
                port(peer().getDataStreamAddress()),
                electionTimeout,
                raftDirectory().toString(),
                data().toString(),
                s3Keys.toString());
        process = Optional.of(new ApplicationProcess(id(), clients, log()));
        process().start(settings, directory().resolve("views"), seed);
    }

    @Override
    public void stop() {
        end(false);
    }

    @Override
    public void kill() {
        end(true);
    }

    private void end(boolean isKilled) {
        try {
            if (isRunning()) {
                process().end(isKilled);
            }
            process = Optional.empty();
        } catch (IOException | InterruptedException e) {
            throw new IllegalStateException(this + " has not stopped", e);
        }
    }

    /** Runs a command of {@code fr} with this server's directory. */
    Result fr(Object... words) {
        List<String> arguments = new ArrayList<>();
        List.of(words).forEach(word -> arguments.add(word.toString()));
        arguments.addAll(List.of("--dir", data().toString()));
        try {
            Fr.Said said = Fr.run(arguments);
            return new Result(arguments, said.code(), said.out(), said.err());
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("fr " + arguments + " has no exit code", e);
        }
    }

    /** The first line of a command's JSON. */
    static Map<String, Value> json(Result result) {
        try {
            return result.json().get(0);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    Status status() {
        Result result = fr("status", "--json", "--timeout", electionTimeout.toMillis() + "ms");
        if (result.code() != 0) {
            throw new Violation("The running " + this + " has no status: " + result);
        }
        Map<String, Value> json = json(result);
        Map<String, Struct> members = new HashMap<>();
        objects(json.get("members")).forEach(member -> members.put(text(member, "id"), member));
        Struct own = members.get(id());
        return new Status(
                json.get("well").getBoolValue(),
                members.keySet().stream().sorted().toList(),
                text(own, "leader"),
                objects(own.getFieldsOrThrow("problem_details")).stream()
                        .map(problem -> new Problem(
                                text(problem, "code"),
                                text(problem, "sentence"),
                                text(problem.getFieldsOrThrow("facts").getStructValue(), "keep")))
                        .toList());
    }

    private static List<Struct> objects(Value list) {
        return list.getListValue().getValuesList().stream()
                .map(Value::getStructValue)
                .toList();
    }

    /** Empty for null. */
    private static String text(Struct object, String field) {
        return object.getFieldsOrDefault(field, Value.getDefaultInstance()).getStringValue();
    }

    String describe() {
        if (!isRunning()) {
            return this + " is stopped";
        }
        Result status = fr("status");
        return "fr status on " + this + ":\n" + status.out() + status.err();
    }
}
