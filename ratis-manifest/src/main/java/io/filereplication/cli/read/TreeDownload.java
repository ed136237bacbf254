package io.filereplication.cli.read;

import io.filereplication.FileEntry;
import io.filereplication.cli.cache.Stamp;
import io.filereplication.cli.cache.StampedFile;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.log.Closer;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.TreeProto;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.AccessDeniedException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * One run of {@code get -r}. The node lists the files of one log index in pages, and sends those of a page that the
 * target lacks. A file that cannot be written is named, and the others follow.
 */
final class TreeDownload {
    /** Files are renamed together, which saves journal commits, at the end of a page or after this many bytes. */
    private static final long BATCH_BYTES = 64L << 20;

    private static final int SYNC_THREADS = 8;

    private final ControlCommand command;
    private final ControlClient client;
    private final Progress progress;
    private final String prefix;
    private final Path directory;
    private final @Nullable Path cacheDirectory;
    private final boolean mayReplaceLinks;
    /** The requested files of this page that the node has not begun to send. */
    private final Deque<FileEntry> requested = new ArrayDeque<>();
    /** The files that have no name yet. Only the last one can be incomplete. */
    private final Deque<Arriving> batch = new ArrayDeque<>();

    /** The fsyncs of the batch's complete files, which run while the next files arrive. */
    private final List<Future<?>> syncs = new ArrayList<>();

    private final ExecutorService syncing = Executors.newFixedThreadPool(SYNC_THREADS);

    private @Nullable TargetTree target;
    private @Nullable TargetDigests digests;
    private long totalBytes;
    private long doneBytes;
    private long batchBytes;
    private long copied;
    private long copiedBytes;
    private long unchanged;
    private long failed;

    /** {@code file} is null if it could not be created; its bytes are then dropped. */
    private record Arriving(FileEntry entry, @Nullable TargetFile file, Reception reception) {}

    TreeDownload(
            ControlCommand command,
            ControlClient client,
            Progress progress,
            String prefix,
            Path directory,
            @Nullable Path cacheDirectory,
            boolean mayReplaceLinks) {
        this.command = command;
        this.client = client;
        this.progress = progress;
        this.prefix = prefix;
        this.directory = directory;
        this.cacheDirectory = cacheDirectory;
        this.mayReplaceLinks = mayReplaceLinks;
    }

    /** Copies the files, prints the totals, and returns the exit code. */
    int run(Duration wait) throws CommandFailure, IOException {
        RequestProto.Builder request = RequestProto.newBuilder()
                .setGetTree(TreeProto.newBuilder().setPrefix(prefix).setWaitMillis(wait.toMillis()));
        Map<String, Long> totals;
        try {
            totals = client.run(request, this::accept).getTotalsMap();
            digests().forgetOthers();
        } finally {
            syncing.shutdownNow();
            batch.stream().map(Arriving::file).filter(file -> file != null).forEach(Closer::closeQuietly);
            progress.close();
            if (digests != null) {
                Closer.closeQuietly(digests);
            }
        }
        TargetTree.Count found = target().sweep();
        long others = found.files() - copied - unchanged;
        if (others < 0 && found.isComplete()) {
            throw ExitCode.FAILED.because(
                    target() + " lacks " + -others
                            + " of the files: its disk treats different names as equal, such as upper and lower case, or another program deletes files. Choose another target");
        }
        ViewTotals view = ViewTotals.of(totals);
        print(view, Math.max(0, others));
        return (failed > 0 ? ExitCode.FAILED : view.excluded() > 0 ? ExitCode.NOT_HERE : ExitCode.OK).number();
    }

    /** The directory is created only after the node has accepted the request. */
    private TargetTree target() throws CommandFailure {
        try {
            target = target == null ? new TargetTree(directory) : target;
            return target;
        } catch (IOException e) {
            throw ExitCode.FAILED.because("The directory " + directory + " cannot be made: " + reason(e), e);
        }
    }

    private TargetDigests digests() throws CommandFailure {
        if (digests == null) {
            digests = new TargetDigests(cacheDirectory, target().root, prefix, command.streams);
        }
        return digests;
    }

    private void accept(ReplyProto reply) throws CommandFailure {
        switch (reply.getReplyCase()) {
            case ENTRIES -> select(ManifestCodec.entries(reply.getEntries().getEntriesList()));
            case CONTENT -> begin(requested.remove());
            case DATA -> take(reply.getData());
            case PROGRESS -> {
                if (reply.getProgress().getBytes()) {
                    totalBytes = reply.getProgress().getTotal();
                } else {
                    progress.show(reply.getProgress());
                }
            }
            case NOTICE -> command.streams.notice(reply.getNotice());
            default -> {}
        }
    }

    private void select(List<FileEntry> page) throws CommandFailure {
        byte[] wanted = new byte[page.size()];
        target().forgetDirectories();
        for (int i = 0; i < wanted.length; i++) {
            FileEntry entry = page.get(i);
            try {
                if (isUnchanged(entry)) {
                    unchanged++;
                    advance(entry.sizeBytes());
                } else {
                    wanted[i] = 1;
                    requested.add(entry);
                }
            } catch (IOException e) {
                fail(entry, reason(e));
            }
        }
        client.select(ByteString.copyFrom(wanted));
    }

    private boolean isUnchanged(FileEntry entry) throws CommandFailure, IOException {
        Path place = target().find(name(entry));
        if (place == null) {
            return false;
        }
        Stamp stamp = TargetTree.stamp(place, mayReplaceLinks);
        return stamp != null
                && stamp.sizeBytes() == entry.sizeBytes()
                && digests().of(new StampedFile(entry.path(), stamp), place).equals(entry.sha256());
    }

    private Path place(FileEntry entry) throws CommandFailure, IOException {
        return target().reach(name(entry));
    }

    private String name(FileEntry entry) {
        return entry.path().value().substring(prefix.length());
    }

    private void begin(FileEntry entry) throws CommandFailure {
        TargetFile file = null;
        try {
            file = new TargetFile(place(entry));
        } catch (IOException e) {
            fail(entry, reason(e));
        }
        batch.add(
                new Arriving(entry, file, new Reception(file == null ? OutputStream.nullOutputStream() : file.out())));
        take(ByteString.EMPTY);
    }

    private void take(ByteString data) throws CommandFailure {
        Arriving last = batch.getLast();
        last.reception().take(data);
        advance(data.size());
        batchBytes += data.size();
        boolean isComplete = last.reception().receivedBytes() >= last.entry().sizeBytes();
        TargetFile file = last.file();
        if (isComplete && file != null) {
            syncs.add(syncing.submit(() -> {
                file.sync();
                return file;
            }));
        }
        if (isComplete && (requested.isEmpty() || batchBytes >= BATCH_BYTES)) {
            batchBytes = 0;
            publishBatch();
        }
    }

    private void advance(long bytes) {
        doneBytes += bytes;
        progress.show("getting", doneBytes, totalBytes, true);
    }

    /** Waits for all fsyncs before the first rename, which would make the next fsync commit the journal again. */
    private void publishBatch() throws CommandFailure {
        try {
            for (Future<?> sync : syncs) {
                sync.get();
            }
            syncs.clear();
        } catch (ExecutionException e) {
            throw ExitCode.FAILED.because("The target cannot be written: " + Reasons.ofRoot(e), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw ExitCode.FAILED.because("The command was interrupted", e);
        }
        target().forgetDirectories();
        for (Arriving each = batch.poll(); each != null; each = batch.poll()) {
            FileEntry entry = each.entry();
            try (TargetFile file = each.file()) {
                if (file != null && each.reception().is(entry.sha256(), entry.sizeBytes())) {
                    var _ = place(entry); // a file of this batch may have taken the name in another spelling
                    file.publish(true);
                    copied++;
                    copiedBytes += entry.sizeBytes();
                } else if (file != null) {
                    fail(entry, "its bytes " + Reception.DAMAGED);
                }
            } catch (IOException e) {
                fail(entry, reason(e));
            }
        }
    }

    private static String reason(IOException failure) {
        if (failure instanceof AccessDeniedException) {
            return "this user may not use " + failure.getMessage();
        }
        return failure instanceof TargetTree.ObstacleException
                ? String.valueOf(failure.getMessage())
                : Reasons.of(failure);
    }

    private void fail(FileEntry entry, String reason) {
        failed++;
        if (command.output.json) {
            command.streams.result(Json.of("path", entry.path().value()).put("reason", reason));
        } else {
            command.streams.notice(entry.path() + " is not copied: " + reason);
        }
    }

    private void print(ViewTotals view, long others) throws CommandFailure {
        long files = copied + unchanged;
        if (command.output.json) {
            Json json = Json.of("directory", target().toString())
                    .put("files", files)
                    .put("copied", copied)
                    .put("copied_bytes", copiedBytes)
                    .put("unchanged", unchanged)
                    .put("failed", failed)
                    .put("other_files", others);
            command.streams.result(view.addTo(json));
            return;
        }
        if (!command.output.quiet || view.excluded() > 0) {
            command.streams.result(directory + " has " + Amounts.files(files) + view.text() + ": "
                    + copied
                    + " copied (" + Amounts.size(copiedBytes) + "), " + unchanged + " unchanged"
                    + (failed > 0 ? "; " + failed + " failed" : ""));
        }
        if (others > 0) {
            command.streams.notice("Other files that stay in " + directory + ": " + others
                    + ". To get only the files of the cluster, choose a new directory");
        }
    }
}
