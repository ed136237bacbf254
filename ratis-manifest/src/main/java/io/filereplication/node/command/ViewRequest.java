package io.filereplication.node.command;

import io.filereplication.FileReplication.View;
import io.filereplication.StorageException;
import io.filereplication.client.LocalFileReplication;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.ViewProto;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.time.Deadline;
import io.filereplication.view.PendingView;
import io.filereplication.view.ViewLoop.Made;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Creates a directory with the files of one log index. */
final class ViewRequest {

    private final ReplicatedGroup group;

    ViewRequest(ReplicatedGroup group) {
        this.group = group;
    }

    DoneProto execute(ViewProto request, Conversation conversation)
            throws StorageException, IOException, InterruptedException, CommandFailure {
        Deadline deadline = conversation.deadline(Duration.ofMillis(request.getWaitMillis()));
        // Read before the view is made: if files change in between, the next request makes a new view.
        long last = group.files().lastSwitch();
        if (last == request.getUnless()) {
            return Conversation.done(ExitCode.OK, Map.of("switch", last));
        }
        try (PendingView pending = begin(group, request.getPrefix())) {
            Path directory = Path.of(request.getDirectory());
            long unless = request.getUnlessFingerprint();
            Made<View> made = await(() -> pending.poll(directory, unless), deadline, conversation);
            if (made == null) {
                throw new CommandFailure(
                        ExitCode.TIMED_OUT,
                        pending.obstacle() + ", so no view was made: see 'status', or give a longer --wait");
            }
            if (made.fingerprint() == unless) {
                return Conversation.done(ExitCode.OK, Map.of("switch", last));
            }
            View view = made.view();
            return Conversation.done(
                    ExitCode.OK,
                    Map.of(
                            "fingerprint",
                            made.fingerprint(),
                            "switch",
                            last,
                            "files",
                            (long) view.files().size(),
                            "log_index",
                            view.logIndex(),
                            "excluded",
                            view.excluded()));
        }
    }

    /** The API has no view that reports progress, so commands use the implementation. */
    static PendingView begin(ReplicatedGroup group, String prefix) {
        return ((LocalFileReplication) group.files()).beginView(prefix);
    }

    /** Polls until all files are here. Returns null after the deadline. */
    static @Nullable View await(
            PendingView pending, @Nullable Path directory, Deadline deadline, Conversation conversation)
            throws StorageException, IOException, InterruptedException {
        return await(() -> pending.poll(directory), deadline, conversation);
    }

    private interface Poll<T> {
        @Nullable
        T poll() throws StorageException;
    }

    private static <T> @Nullable T await(Poll<T> pending, Deadline deadline, Conversation conversation)
            throws StorageException, IOException, InterruptedException {
        T view = pending.poll();
        while (view == null && !deadline.isOver()) {
            conversation.progress("waiting until the node has all files", 0, 0, false);
            conversation.pause();
            view = pending.poll();
        }
        return view;
    }
}
