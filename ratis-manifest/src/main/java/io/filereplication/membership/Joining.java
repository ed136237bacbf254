package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.status.JoinAnswer;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Asks the listed members, one after another, to add this node to their group, until it is a member. A member that works on the
 * request is asked again, and the others are not. A file in the Raft directory exists meanwhile, so a restart does not end the wait. A
 * member that was removed has no such file, and does not come back by itself.
 */
public final class Joining {
    private static final Logger LOG = LoggerFactory.getLogger(Joining.class);
    private static final Duration PAUSE = Duration.ofMillis(500);

    private final Path marker;
    private final List<NodeId> listed;
    private final Function<NodeId, CompletableFuture<JoinAnswer>> ask;
    private final BooleanSupplier isMember;
    private final Scheduler time;
    private final NodeLog log;
    private volatile Optional<String> problem = Optional.empty();

    /**
     * @param marker the file that exists while this node waits to be added
     * @param listed the members that the settings list, without this node
     * @param ask sends the request to one of them
     * @param isMember tells if the group has added this node
     */
    public Joining(
            Path marker,
            List<NodeId> listed,
            Function<NodeId, CompletableFuture<JoinAnswer>> ask,
            BooleanSupplier isMember,
            Scheduler time,
            NodeLog log) {
        this.marker = marker;
        this.listed = List.copyOf(listed);
        this.ask = ask;
        this.isMember = isMember;
        this.time = time;
        this.log = log;
    }

    /** A sentence for an operator while this node is no member. */
    public Optional<String> problem() {
        return isMember.getAsBoolean() ? Optional.empty() : problem;
    }

    /** Call this when the node starts. {@code isNew} is true if its Raft log is empty. */
    public void begin(boolean isNew) throws IOException {
        if (isNew && !Files.exists(marker)) {
            Files.createFile(marker);
        }
        if (Files.exists(marker)) {
            ask(0);
        }
    }

    private void ask(int number) {
        if (isMember.getAsBoolean()) {
            end();
            return;
        }
        NodeId member = listed.get(number % listed.size());
        var unused = ask.apply(member).handle((answer, failure) -> {
            boolean isWorking = answer != null && answer.isWorking();
            note(sentence(member, answer, failure), isWorking);
            int next = isWorking ? number : number + 1;
            time.schedule(PAUSE, () -> time.executeSoon(() -> ask(next)));
            return null;
        });
    }

    private void end() {
        try {
            Files.deleteIfExists(marker);
            log.info(LOG, "has joined the group");
        } catch (IOException e) {
            log.failure(LOG, "cannot delete {}: {}", marker, e.getMessage());
        }
    }

    private static String sentence(NodeId member, @Nullable JoinAnswer answer, @Nullable Throwable failure) {
        if (answer == null) {
            return member + " does not answer: " + failure;
        }
        return answer.state().isEmpty()
                ? member + " has a build that adds no nodes by itself: run 'member add' there"
                : member + " says: " + answer.state();
    }

    private void note(String reason, boolean isWorking) {
        Optional<String> next = Optional.of("This node waits until the group adds it. " + reason);
        if (!problem.equals(next)) {
            problem = next;
            if (isWorking) {
                log.info(LOG, "joins: {}", reason);
            } else {
                log.failure(LOG, "is not a member yet: {}", reason);
            }
        }
    }
}
