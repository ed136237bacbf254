package io.filereplication.cli.change;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.cli.session.Spool;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.Offer;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.FindingProto;
import io.filereplication.node.control.proto.ControlProtocol.OfferProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.write.SourceFile;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.UnsafeByteOperations;
import org.jspecify.annotations.Nullable;

/**
 * One change on its connection to the node. The node commits as soon as it has the last file, and drops the change if
 * the connection is closed before. Not thread-safe.
 */
final class Submission implements AutoCloseable {
    private static final long SIGNAL_DELAY_MILLIS = 100;
    private static final Path NULL_DEVICE = Path.of("/dev/null");

    private final ControlCommand command;
    private final ControlClient client;
    private final List<ChangeStep> puts;
    private int sent;

    /** Sends the request. A change without files is made at once. */
    Submission(ControlCommand command, RequestProto request, List<ChangeStep> operations) throws CommandFailure {
        this.command = command;
        this.puts = operations.stream().filter(each -> !each.source().isEmpty()).toList();
        this.client = command.node.connect();
        try {
            client.begin(request);
        } catch (CommandFailure e) {
            client.close();
            throw e;
        }
    }

    /** Sends all files but the last, which changes nothing yet. */
    void prepare(Progress progress) throws CommandFailure, IOException {
        send(puts.size() - 1, progress);
    }

    /** Sends the remaining files. */
    void commit(Progress progress) throws CommandFailure, IOException {
        send(puts.size(), progress);
    }

    /**
     * Like {@link #commit}. Returns false if the node has dropped the change, as it does after some minutes without a
     * file.
     */
    boolean tryCommit(Progress progress) throws CommandFailure, IOException {
        try {
            commit(progress);
            return true;
        } catch (CommandFailure e) {
            if (e.code() != ExitCode.NO_NODE) {
                throw e;
            }
            close();
            return false;
        }
    }

    private void send(int end, Progress progress) throws CommandFailure, IOException {
        for (int offered = sent; sent < end; sent++) {
            while (offered < end && client.mayOffer()) {
                client.offer(offerOf(puts.get(offered++)));
            }
            if (!client.awaitCopied(reply -> progress.show(reply, command.streams))) {
                // The file may have been replaced since its offer.
                var _ = offerOf(puts.get(sent));
                upload(puts.get(sent), progress);
                offered = sent + 1;
            }
        }
    }

    private static OfferProto offerOf(ChangeStep operation) throws CommandFailure {
        String source = operation.source();
        OfferProto offer =
                source.equals(ChangeStep.STANDARD_INPUT) ? OfferProto.getDefaultInstance() : Offer.of(Path.of(source));
        if (operation.kind() == ChangeStep.Kind.PUT_FOUND && !offer.getPath().equals(source)) {
            // A pipe would block the command, and a link may lead out of the tree.
            throw Commit.changed(source, "it is gone, or no longer a regular file");
        }
        return offer;
    }

    private void upload(ChangeStep put, Progress progress) throws CommandFailure, IOException {
        String source = put.source();
        if (source.equals(ChangeStep.STANDARD_INPUT)) {
            upload(command.streams.in(), null, put.path(), progress);
            return;
        }
        try (InputStream bytes = Files.newInputStream(Path.of(source))) {
            upload(bytes, Path.of(source), put.path(), progress);
        } catch (NoSuchFileException e) {
            throw Commit.changed(source, "it is gone");
        }
    }

    /** @param source the file that {@code bytes} reads; null for the standard input */
    private void upload(InputStream bytes, @Nullable Path source, FilePath path, Progress progress)
            throws CommandFailure, IOException {
        SourceFile before = source == null ? null : SourceFile.stat(source);
        long sent = 0;
        byte[] buffer = new byte[MessageChannel.DATA_BYTES];
        for (int read = bytes.readNBytes(buffer, 0, buffer.length);
                read > 0;
                read = bytes.readNBytes(buffer, 0, buffer.length)) {
            client.upload(UnsafeByteOperations.unsafeWrap(buffer, 0, read), false);
            sent += read;
            progress.show("putting", sent, before == null ? 0 : before.sizeBytes(), true);
        }
        if (before == null || before.identity().isEmpty()) {
            if (sent == 0 && (source == null || !Files.isSameFile(source, NULL_DEVICE))) {
                requireNoBytesAt(path);
            }
            awaitSignal();
        } else {
            try {
                before.requireUnchanged(sent);
            } catch (StorageException e) {
                // Without the last part of the file, the node drops the change.
                throw ExitCode.FAILED.because(String.valueOf(e.getMessage()), e);
            }
        }
        client.upload(ByteString.EMPTY, true);
    }

    /** A pipe is empty if its writer has failed at once, and the last good file must survive that. */
    private void requireNoBytesAt(FilePath path) throws CommandFailure, IOException {
        try (RegisteredFiles files = command.registeredFiles()) {
            files.awaitCurrent();
            FileEntry present = files.file(path);
            if (present != null && present.sizeBytes() > 0) {
                throw ExitCode.REFUSED.because("The input for " + path
                        + " is empty, so its writer may have failed. Nothing was done: to empty the file, put "
                        + NULL_DEVICE);
            }
        }
    }

    /**
     * Ctrl-C ends both this command and the writer of its pipe, but the JVM needs a moment to exit. Without this pause,
     * the command would take the writer's death for the end of the file, and register a truncated one.
     */
    private static void awaitSignal() throws InterruptedIOException {
        try {
            Thread.sleep(SIGNAL_DELAY_MILLIS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("The command was interrupted");
        }
    }

    /** The node's replies to a change. */
    record Outcome(int code, List<FileEntry> registered, List<FindingProto> findings) {
        /** Passes the results on, and returns the exit code. */
        int report(Spool.Sink<FileEntry> entries, Spool.Sink<FindingProto> found) throws CommandFailure, IOException {
            for (FileEntry entry : registered) {
                entries.accept(entry);
            }
            for (FindingProto finding : findings) {
                found.accept(finding);
            }
            return code;
        }
    }

    /** Waits for the end of the {@link #commit}. */
    Outcome await(Progress progress) throws CommandFailure {
        List<FileEntry> registered = new ArrayList<>();
        List<FindingProto> findings = new ArrayList<>();
        DoneProto done = client.finish(reply -> {
            switch (reply.getReplyCase()) {
                case ENTRIES ->
                    registered.addAll(ManifestCodec.entries(reply.getEntries().getEntriesList()));
                case FINDING -> findings.add(reply.getFinding());
                default -> progress.show(reply, command.streams);
            }
        });
        return new Outcome(done.getCode(), registered, findings);
    }

    @Override
    public void close() {
        client.close();
    }
}
