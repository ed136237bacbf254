package io.filereplication.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.junit.jupiter.api.Test;

class RequestBudgetTest {
    private final List<Runnable> timers = new ArrayList<>();
    private final RequestBudget budget = new RequestBudget(timers::add);
    private final List<CompletableFuture<String>> sent = new ArrayList<>();

    @Test
    void aSilentServerUsesOnlyItsOwnSlots() {
        fill("n1", 40);
        assertThat(sent).hasSize(RequestBudget.SLOTS);

        CompletableFuture<String> other = send("n2", "list");
        sent.get(RequestBudget.SLOTS).complete("groups");

        assertThat(other).isCompletedWithValue("groups");
    }

    @Test
    void equalRequestsShareTheFirstReplyThatIsRequestedAfterTheirCalls() {
        CompletableFuture<String> first = send("n1", "list");
        List<CompletableFuture<String>> later = List.of(send("n1", "list"), send("n1", "list"));
        sent.get(0).complete("old");
        assertThat(first).isCompletedWithValue("old");
        assertThat(sent).hasSize(1);

        passInterval();
        sent.get(1).complete("new");

        assertThat(later).allSatisfy(reply -> assertThat(reply).isCompletedWithValue("new"));
        passInterval();
        assertThat(sent).hasSize(2);
    }

    @Test
    void aSlotIsFreeAfterBothTheReplyAndTheInterval() {
        fill("n1", 40);
        sent.get(0).complete("quick");
        assertThat(sent).hasSize(RequestBudget.SLOTS);

        passInterval();
        assertThat(sent).hasSize(RequestBudget.SLOTS + 1);

        sent.get(1).complete("slow");
        assertThat(sent).hasSize(RequestBudget.SLOTS + 2);
    }

    @Test
    void theRequestsThatWaitForASilentServerFailWithTheFirstTimeout() {
        List<CompletableFuture<String>> replies = fill("n1", 40);

        sent.get(0).completeExceptionally(new TimeoutIOException("no reply"));

        assertThat(replies.subList(RequestBudget.SLOTS, 40))
                .allSatisfy(unsent -> assertThat(unsent)
                        .failsWithin(Duration.ZERO)
                        .withThrowableThat()
                        .withCauseInstanceOf(AdminClient.InconclusiveException.class));
    }

    @Test
    void theTimeoutOfOneGroupFailsNoOtherRequestToAServerThatReplies() {
        List<CompletableFuture<String>> replies = fill("n1", 40);
        sent.get(1).complete("healthy");

        sent.get(0).completeExceptionally(new TimeoutIOException("no reply"));

        assertThat(replies.subList(2, 40)).noneMatch(CompletableFuture::isDone);
    }

    private List<CompletableFuture<String>> fill(String server, int groups) {
        List<CompletableFuture<String>> replies = new ArrayList<>();
        for (int group = 0; group < groups; group++) {
            replies.add(send(server, "info " + group));
        }
        return replies;
    }

    private CompletableFuture<String> send(String server, String content) {
        return budget.send(server, content, () -> {
            CompletableFuture<String> reply = new CompletableFuture<>();
            sent.add(reply);
            return reply;
        });
    }

    private void passInterval() {
        List<Runnable> due = List.copyOf(timers);
        timers.clear();
        due.forEach(Runnable::run);
    }
}
