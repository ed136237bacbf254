package io.filereplication.node.command;

import io.filereplication.StorageException;
import io.filereplication.node.command.Conversation.HungUpException;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.ViewProto;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.time.Deadline;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

/** Creates a directory with one consistent set of files. */
final class ViewRequest {
    private static final Duration POLL = Duration.ofMillis(200);

    private final FileReplicationNode node;

    ViewRequest(FileReplicationNode node) {
        this.node = node;
    }

    DoneProto carryOut(ViewProto request, Conversation conversation)
            throws StorageException, HungUpException, InterruptedException, CommandFailure {
        Deadline deadline = conversation.deadline(Duration.ofMillis(request.getWaitMillis()));
        while (true) {
            // Read before the view is made: if files change in between, the next view is due at once.
            long last = node.files().lastSwitch();
            if (last == request.getUnless()) {
                return Conversation.done(ExitCode.OK, Map.of("switch", last));
            }
            try {
                int files = node.files().view(request.getPrefix(), Path.of(request.getDirectory()));
                return Conversation.done(ExitCode.OK, Map.of("switch", last, "files", (long) files));
            } catch (StorageException e) {
                if (e.kind() != StorageException.Kind.BUSY) {
                    throw e;
                }
                if (deadline.isOver()) {
                    throw new CommandFailure(ExitCode.TIMED_OUT, String.valueOf(e.getMessage()), e);
                }
            }
            conversation.progress("waiting until the node is caught up", 0, 0, false);
            conversation.pause(POLL);
        }
    }
}
