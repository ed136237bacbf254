package io.filereplication.node.command;

import io.filereplication.FileReplication.View;
import io.filereplication.StorageException;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.ViewProto;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.time.Deadline;
import io.filereplication.view.PendingView;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Creates a directory with the files of one log index. */
record ViewRequest(ReplicatedGroup group) {

    DoneProto execute(ViewProto request, Conversation conversation)
            throws StorageException, IOException, InterruptedException, CommandFailure {
        Deadline deadline = conversation.deadline(Duration.ofMillis(request.getWaitMillis()));
        // Read before the view is made: if files change in between, the next request makes a new view.
        long last = group.localFiles()
                .followers()
                .stamp(request.getPrefix(), group.files().lastSwitch());
        if (last == request.getUnless()) {
            return Conversation.done(ExitCode.OK, Map.of("switch", last));
        }
        try (PendingView pending = group.localFiles().beginView(request.getPrefix())) {
            if (request.getUnless() != 0) { // view --follow
                pending.skipRootAccess();
            }
            if (request.getHasNewParent()) {
                pending.copyRootAccess(Path.of(request.getDirectory()).resolveSibling(""));
            }
            View chosen = await(pending, null, deadline, conversation);
            long fingerprint = chosen == null ? 0 : pending.fingerprint(chosen);
            if (chosen != null && fingerprint == request.getUnlessFingerprint()) {
                return Conversation.done(ExitCode.OK, Map.of("switch", last));
            }
            View view = await(pending, Path.of(request.getDirectory()), deadline, conversation);
            if (view == null) {
                throw ExitCode.TIMED_OUT.because(
                        pending.obstacle() + ", so no view was made: see 'fr status', or give a longer --wait");
            }
            return Conversation.done(ExitCode.OK, Map.of("switch", last)).toBuilder()
                    .putTotals("fingerprint", view.equals(chosen) ? fingerprint : 0)
                    .putTotals("files", view.files().size())
                    .putTotals("log_index", view.logIndex())
                    .putTotals("excluded", view.excluded())
                    .build();
        } catch (StorageException e) {
            // Only 'view --follow' sends that number, and it tries again.
            if (e.kind() == StorageException.Kind.NO_ROOM && request.getUnless() != 0) {
                return Conversation.done(ExitCode.OK, Map.of("switch", request.getUnless(), "disk_full", 1L));
            }
            throw e;
        }
    }

    /** Polls until all files are here. Returns null after the deadline. */
    static @Nullable View await(
            PendingView pending, @Nullable Path directory, Deadline deadline, Conversation conversation)
            throws StorageException, IOException, InterruptedException {
        View view = pending.poll(directory);
        while (view == null && !deadline.isOver()) {
            conversation.progress("waiting until the node has all files", 0, 0, false);
            conversation.pause();
            view = pending.poll(directory);
        }
        return view;
    }
}
