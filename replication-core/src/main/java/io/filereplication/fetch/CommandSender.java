package io.filereplication.fetch;

import io.filereplication.CommandPort.Attempt;
import io.filereplication.CommandPort.Command;
import io.filereplication.CommandPort.Outcome;
import io.filereplication.CommandPort.Reply;
import io.filereplication.NodeId;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.RefusalCode;
import io.filereplication.wire.ResponseMessage;
import io.filereplication.wire.WireException;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends a command to the leader, once. From then on, only an authenticated response shows that the command was not
 * applied. Even the uniform rejection does not, because an attacker can put it in the place of the reply.
 *
 * <p>So a <i>probe</i>, which has no effect, goes first. It finds a leader that is down, has lost the session or has
 * closed its writer, while the command can still go elsewhere. Thread-safe.
 */
final class CommandSender {
    /** A reply of this age replaces the probe, so a busy sender needs one round trip. */
    private static final Duration RECENT = Duration.ofMillis(10);
    /** The leader reports the end of the timeout itself, because only it knows whether the command has begun. */
    private static final Duration LAST_REPLY = Duration.ofSeconds(1);

    private record Contact(ClientSession session, String prefix, Deadline recent) {}

    private final PeerSessions sessions;
    private final Scheduler scheduler;
    private final BooleanSupplier isClosed;

    private volatile @Nullable Contact latest;

    CommandSender(PeerSessions sessions, Scheduler scheduler, BooleanSupplier isClosed) {
        this.sessions = sessions;
        this.scheduler = scheduler;
        this.isClosed = isClosed;
    }

    Reply send(NodeId leader, Command command, BooleanSupplier stillLeads) throws InterruptedException {
        var deadline = new Deadline(scheduler, command.timeout());
        ClientSession session;
        try {
            CancellableWait waiting = until(() -> deadline.isOver() || !stillLeads.getAsBoolean());
            session = sessions.session(leader, waiting);
            if (!hasRecentReply(session, command.prefix())) {
                var probe = new Command(command.prefix(), new byte[0], Attempt.PROBE, Duration.ZERO);
                Reply reply = exchange(leader, session, probe, waiting);
                if (reply.outcome() != Outcome.APPLIED) {
                    return reply;
                }
            }
        } catch (FetchException | WireException e) {
            return Reply.of(Outcome.NOT_APPLIED, "Cannot reach the leader " + leader + ": " + reasonOf(e));
        }
        var rest = new Command(command.prefix(), command.bytes(), command.attempt(), deadline.left());
        var lastReply = new Deadline(scheduler, rest.timeout().plus(LAST_REPLY));
        try {
            return exchange(leader, session, rest, until(lastReply::isOver));
        } catch (FetchException | WireException e) {
            return Reply.of(Outcome.UNKNOWN, "The reply of the leader " + leader + " was lost: " + reasonOf(e));
        }
    }

    private CancellableWait until(BooleanSupplier isOver) {
        return new CancellableWait(scheduler, () -> isClosed.getAsBoolean() || isOver.getAsBoolean());
    }

    private boolean hasRecentReply(ClientSession session, String prefix) {
        Contact contact = latest;
        return contact != null
                && contact.session().equals(session)
                && contact.prefix().equals(prefix)
                && !contact.recent().isOver();
    }

    private Reply exchange(NodeId leader, ClientSession session, Command command, CancellableWait waiting)
            throws FetchException, WireException, InterruptedException {
        try (Exchange exchange = sessions.send(leader, session, session.command(command), Lane.COMMANDS)) {
            ResponseMessage message;
            do {
                // The transport ends the wait for a silent leader.
                message = exchange.next(waiting, LAST_REPLY.toNanos());
            } while (message == null || message instanceof ResponseMessage.Wait);
            Reply reply = switch (message) {
                case ResponseMessage.Replied replied -> replied.reply();
                case ResponseMessage.AllRejected(var code) -> rejected(leader, code);
                default -> Reply.of(Outcome.UNKNOWN, leader + " has sent an invalid reply");
            };
            // A leader that does not apply a command may be stopping.
            latest = reply.outcome() == Outcome.APPLIED
                    ? new Contact(session, command.prefix(), new Deadline(scheduler, RECENT))
                    : null;
            return reply;
        }
    }

    private static String reasonOf(Exception failure) {
        boolean isCancelled = failure instanceof FetchException fetch && fetch.kind() == FetchException.Kind.CANCELLED;
        return isCancelled ? "it has not responded in time" : String.valueOf(failure.getMessage());
    }

    private static Reply rejected(NodeId leader, @Nullable RefusalCode code) {
        if (code == RefusalCode.MALFORMED) {
            return tooOld(leader);
        }
        return Reply.of(
                Outcome.NOT_APPLIED,
                code == RefusalCode.NOT_MEMBER
                        ? "The leader " + leader + " does not count this node as a member: add it to the group"
                        : "The leader " + leader + " has rejected the command: " + code);
    }

    private static Reply tooOld(NodeId leader) {
        return Reply.of(
                Outcome.FAILED,
                "The leader " + leader + " runs release 3.0.0 or older, which takes no commands:"
                        + " upgrade it, or move the leadership to an upgraded member");
    }
}
