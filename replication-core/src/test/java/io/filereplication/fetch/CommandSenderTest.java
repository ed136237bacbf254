package io.filereplication.fetch;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.CommandPort;
import io.filereplication.CommandPort.Attempt;
import io.filereplication.CommandPort.Command;
import io.filereplication.CommandPort.Outcome;
import io.filereplication.CommandPort.Reply;
import io.filereplication.loopback.MemoryTransport.Sent;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.FileServer;
import io.filereplication.time.ManualScheduler;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.wire.Credentials;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class CommandSenderTest extends FetchFixture {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final List<Command> received = new ArrayList<>();
    private CommandPort.Receiver writer = (command, _) -> new Reply(Outcome.APPLIED, command.bytes());

    @BeforeEach
    void takeCommands() {
        var waiters = new ManualScheduler();
        waiters.executeWith(Runnable::run);
        peer.server()
                .passCommandsTo(
                        (command, keepAlive) -> {
                            if (command.attempt() == Attempt.PROBE) {
                                return Reply.of(Outcome.APPLIED, "");
                            }
                            received.add(command);
                            return writer.receive(command, keepAlive);
                        },
                        waiters);
    }

    private Reply send(String text) throws InterruptedException {
        return fetcher.send(PEER, new Command("db/", text.getBytes(UTF_8), Attempt.FIRST, TIMEOUT), () -> true);
    }

    private void idle() {
        scheduler.advance(Duration.ofSeconds(2));
    }

    @Test
    void theLargestCommandAndTheLargestResultArrive() throws Exception {
        byte[] bytes = new byte[CommandPort.MAX_BYTES];
        bytes[bytes.length - 1] = 7;
        String prefix = "é".repeat(1_536) + "/";

        Reply reply = fetcher.send(PEER, new Command(prefix, bytes, Attempt.REPEATED, TIMEOUT), () -> true);

        assertThat(reply.outcome()).isEqualTo(Outcome.APPLIED);
        assertThat(reply.bytes()).isEqualTo(bytes);
        assertThat(received)
                .singleElement()
                .returns(prefix, Command::prefix)
                .returns(Attempt.REPEATED, Command::attempt)
                .returns(TIMEOUT, Command::timeout);
    }

    @Test
    void onlyAnIdleSenderProbes() throws Exception {
        send("one");
        send("two");
        assertThat(network.sentRequests(Lane.COMMANDS)).isEqualTo(3);

        idle();
        send("three");
        assertThat(network.sentRequests(Lane.COMMANDS)).isEqualTo(5);
    }

    @Test
    void aKeepAliveDoesNotEndTheWait() throws Exception {
        writer = (_, keepAlive) -> {
            keepAlive.send();
            keepAlive.send();
            return Reply.of(Outcome.UNCHANGED, "no");
        };

        assertThat(send("one")).returns(Outcome.UNCHANGED, Reply::outcome).returns("no", Reply::reason);
    }

    @Test
    void aLeaderThatIsDownOrHasRestartedHasNotAppliedTheCommand() throws Exception {
        send("one");
        idle();
        network.disconnect(PEER);
        assertThat(send("two").outcome()).isEqualTo(Outcome.NOT_APPLIED);

        peer.restart();
        takeCommands();
        connect();
        assertThat(send("two").outcome()).isEqualTo(Outcome.NOT_APPLIED);
        assertThat(send("two").outcome()).isEqualTo(Outcome.APPLIED);
        assertThat(received).hasSize(2);
    }

    /** A program closes its writer before its node, and the node may stop between two requests. */
    @Test
    void aCommandIsNotSentToALeaderWhoseWriterIsClosed() throws Exception {
        var waiters = new ManualScheduler();
        waiters.executeWith(Runnable::run);
        peer.server().passCommandsTo((command, _) -> Reply.noWriter(PEER, command.prefix()), waiters);

        assertThat(send("one").outcome()).isEqualTo(Outcome.NOT_APPLIED);

        assertThat(network.sentRequests(Lane.COMMANDS)).isOne();
    }

    @Test
    void aLostOrLateReplyIsAnUnknownOutcome() throws Exception {
        network.onAnswer(packets -> received.size() == 1 ? List.of() : packets);
        assertThat(send("one").outcome()).isEqualTo(Outcome.UNKNOWN);

        network.onAnswer(packets -> received.size() == 2
                ? List.of(new Sent(
                        packets.getFirst().bytes(), TIMEOUT.multipliedBy(2).toNanos()))
                : packets);
        assertThat(send("two").outcome()).isEqualTo(Outcome.UNKNOWN);
        assertThat(received).hasSize(2);
    }

    /** The sender gets the uniform rejection of the second copy, which other requests answer with a retry. */
    @Test
    void aReplayedCommandIsNotAppliedAgainAndNotRepeated() throws Exception {
        send("one");
        network.connect(PEER, (request, out) -> {
            peer.server().serve(request, _ -> {});
            peer.server().serve(request, out);
        });

        assertThat(send("two").outcome()).isEqualTo(Outcome.UNKNOWN);
        assertThat(received).hasSize(2);
    }

    @Test
    void theReplyToAnEarlierCommandIsNotAccepted() throws Exception {
        writer = (_, _) -> Reply.of(Outcome.NOT_APPLIED, "busy");
        List<Sent> recorded = new ArrayList<>();
        network.onAnswer(packets -> {
            if (received.size() == 1 && recorded.isEmpty()) {
                recorded.addAll(packets);
            }
            return received.size() == 2 ? recorded : packets;
        });
        assertThat(send("one").outcome()).isEqualTo(Outcome.NOT_APPLIED);

        assertThat(send("one").outcome()).isEqualTo(Outcome.UNKNOWN);
    }

    @Test
    void onlyAMemberWithTheSecretReachesTheWriter() throws Exception {
        var wrong = new Credentials(
                ClusterSecrets.of("k1", SampleFiles.content(1, 32)), ServingNode.CLUSTER, ServingNode.GROUP, ME);
        Reply stranger = fetcher(wrong).send(PEER, new Command("db/", new byte[1], Attempt.FIRST, TIMEOUT), () -> true);
        assertThat(stranger.outcome()).isEqualTo(Outcome.NOT_APPLIED);
        send("one");

        peer.members.remove(ME);

        assertThat(send("two"))
                .returns(Outcome.NOT_APPLIED, Reply::outcome)
                .satisfies(reply -> assertThat(reply.reason()).contains("as a member"));
        assertThat(received).hasSize(1);
    }

    @Test
    void aServerWithoutCommandsIsExplainedAndKeepsItsSession() throws Exception {
        peer.restart();

        assertThat(send("one").outcome()).isEqualTo(Outcome.FAILED);
        assertThat(send("one").reason()).contains("3.0.0");
        assertThat(peer.server().stats().hellos()).isOne();
    }

    @Test
    void waitingCommandsAreBoundedAndHoldNoServingThread() throws Exception {
        var waiters = new ManualScheduler();
        peer.server().passCommandsTo(writer, waiters);
        for (int i = 0; i < FileServer.MAX_COMMANDS / 2; i++) {
            send("one");
        }
        assertThat(waiters.waiting()).isEqualTo(FileServer.MAX_COMMANDS / 2);

        assertThat(send("one").reason()).contains("BUSY");

        waiters.runAll();
        takeCommands();
        assertThat(send("one").outcome()).isEqualTo(Outcome.APPLIED);
    }
}
