package io.filereplication.node.command;

import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.View;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.VerifiedFile;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.ContentProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.GetProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.TreeProto;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.time.Deadline;
import io.filereplication.view.PendingView;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.UnsafeByteOperations;

/** Sends the verified bytes of a file, or of a directory. Waits if this node must fetch them first. */
record GetRequest(ReplicatedGroup group, Conversation conversation) {
    private static final Duration QUORUM_TIMEOUT = Duration.ofSeconds(10);

    DoneProto execute(GetProto request) throws IOException, StorageException, InterruptedException {
        FilePath path = FilePath.ofUtf8(request.getPath().toByteArray());
        Deadline deadline = conversation.deadline(Duration.ofMillis(request.getWaitMillis()));
        try (OpenFile file = open(path, () -> group.files().open(path), deadline)) {
            send(file, file::read);
        }
        return Conversation.DONE;
    }

    /**
     * Sends the files of one log index that the command selects. They stay pinned meanwhile, so writers need not pause.
     */
    DoneProto tree(TreeProto request) throws IOException, StorageException, InterruptedException, CommandFailure {
        Duration wait = Duration.ofMillis(request.getWaitMillis());
        awaitCurrent();
        try (PendingView pending = group.localFiles().beginView(request.getPrefix())) {
            View view = ViewRequest.await(pending, null, conversation.deadline(wait), conversation);
            if (view == null) {
                throw ExitCode.NOT_HERE.because(
                        pending.obstacle() + ", so nothing was copied: see 'fr status', or give a longer --wait");
            }
            List<FileEntry> files = view.files();
            conversation.progress(
                    "getting", 0, files.stream().mapToLong(FileEntry::sizeBytes).sum(), true);
            for (int from = 0; from < files.size(); from += Conversation.ENTRIES_AT_ONCE) {
                sendPage(files.subList(from, Math.min(files.size(), from + Conversation.ENTRIES_AT_ONCE)), wait);
            }
            return Conversation.done(ExitCode.OK, Map.of("log_index", view.logIndex(), "excluded", view.excluded()));
        }
    }

    /**
     * A copy includes the changes that other nodes have just acknowledged. Without a quorum, which the command allows
     * only with --local, it rescues what this node has.
     */
    private void awaitCurrent() throws IOException, InterruptedException {
        try {
            var _ = group.files().awaitCurrent().get(QUORUM_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            conversation.notice(
                    "No quorum confirms that this node is current, so the copy may lack the latest changes");
        }
    }

    private void sendPage(List<FileEntry> page, Duration wait)
            throws IOException, StorageException, InterruptedException {
        conversation.entries(page);
        ByteString wanted = conversation.nextSelection();
        if (wanted.size() != page.size()) {
            throw new IllegalArgumentException(
                    "The command has selected from " + wanted.size() + " files, not " + page.size());
        }
        for (int i = 0; i < page.size(); i++) {
            FileEntry entry = page.get(i);
            if (wanted.byteAt(i) != 0) {
                try (OpenFile file = open(entry.path(), () -> group.open(entry), conversation.deadline(wait))) {
                    send(file, (target, position) -> readOrZero(file, target, position));
                }
            }
        }
    }

    /**
     * Returns zeros in place of damaged bytes, because the command awaits the announced size. It then rejects this file
     * by its hash, and still copies the others.
     */
    private static int readOrZero(OpenFile file, ByteBuffer target, long position) throws StorageException {
        try {
            return file.read(target, position);
        } catch (StorageException e) {
            if (!VerifiedFile.isDamage(e)) {
                throw e;
            }
            int count = target.remaining();
            target.put(new byte[count]);
            return count;
        }
    }

    /** One attempt to open a file. */
    @FunctionalInterface
    private interface Attempt {
        OpenFile open() throws IOException, StorageException;
    }

    private OpenFile open(FilePath path, Attempt attempt, Deadline deadline)
            throws IOException, StorageException, InterruptedException {
        while (true) {
            try {
                return attempt.open();
            } catch (FileNotLocalException | FileNotRegisteredException e) {
                if (deadline.isOver() || group.localFiles().excludes(path)) {
                    throw e;
                }
            }
            conversation.progress("waiting for " + path, 0, 0, false);
            conversation.pause();
        }
    }

    private void send(OpenFile file, FileHasher.Input<RuntimeException> bytes) throws StorageException, IOException {
        conversation.queue(ReplyProto.newBuilder()
                .setContent(ContentProto.newBuilder()
                        .setSizeBytes(file.sizeBytes())
                        .setSha256(ByteString.copyFrom(file.digests().whole().toBytes())))
                .build());
        ByteBuffer buffer = ByteBuffer.allocate((int) Math.min(MessageChannel.DATA_BYTES, file.sizeBytes()));
        long position = 0;
        while (position < file.sizeBytes()) {
            int read = bytes.read(
                    buffer.clear().limit((int) Math.min(buffer.capacity(), file.sizeBytes() - position)), position);
            if (read <= 0) {
                throw new EOFException(
                        file.path() + " is truncated on this node's disk: run 'fr verify' to pull it again");
            }
            ByteString data = UnsafeByteOperations.unsafeWrap(buffer.flip()); // the reply copies it at once
            conversation.queue(ReplyProto.newBuilder().setData(data).build());
            position += read;
        }
    }
}
