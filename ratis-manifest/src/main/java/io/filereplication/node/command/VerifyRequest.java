package io.filereplication.node.command;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.Verified;
import io.filereplication.StorageException;
import io.filereplication.manifest.Manifest;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.VerifyProto;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.status.FileStatus;
import io.filereplication.store.LocalFiles.Surplus;
import io.filereplication.store.PutStore.Unregistrable;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * Verifies the registered files on this node's disk, one at a time. Pulls damaged and missing files again, waits for
 * them, and reports unregistered and foreign files. Removes nothing. Used once.
 */
final class VerifyRequest {
    private static final int PAGE = 256;
    /** Maximum number of repairs to wait for. Further ones are counted as remaining. */
    private static final int MAX_REPAIRS = 10_000;

    /** Maximum number of unregistered files to list, and also of foreign files. Further ones are only counted. */
    private static final int MAX_UNREGISTERED = 10_000;

    private final ReplicatedGroup group;
    private final VerifyProto request;
    private final Conversation conversation;
    private final Queue<FileEntry> repairs = new ArrayDeque<>();
    private long files;
    private long bytes;
    private long whole;
    private long missing;
    private long damaged;
    private long repaired;
    private long beyond;
    private long unregistered;
    private long foreign;
    private long foreignBytes;

    VerifyRequest(ReplicatedGroup group, Conversation conversation, VerifyProto request) {
        this.group = group;
        this.conversation = conversation;
        this.request = request;
    }

    DoneProto execute() throws IOException, InterruptedException, ExecutionException, StorageException, CommandFailure {
        if (request.getAccept()) {
            accept(request.getPrefix(), request.getForce());
        }
        hash();
        findUnregistered();
        if (request.getPrefix().isEmpty()) { // the former paths of foreign files are unknown
            findForeign();
        }
        awaitRepairs();
        return result();
    }

    private void accept(String prefix, boolean force)
            throws IOException, InterruptedException, ExecutionException, StorageException, CommandFailure {
        group.files().awaitCurrent().get();
        Surplus surplus = group.surplus();
        if (!prefix.isEmpty()
                && surplus.first().stream()
                                .filter(path -> path.startsWith(prefix))
                                .count()
                        < surplus.files()) {
            throw ExitCode.REFUSED.because("--accept is for all files, not only for '" + prefix + "', and would delete "
                    + sentence(surplus) + ". Nothing was done: leave out the prefix or --accept");
        }
        if (!surplus.areRestorable() && !force) {
            throw ExitCode.REFUSED.because("This would delete " + sentence(surplus)
                    + ". They do not all fit into the trash, so 'fr restore' could not bring all of them back."
                    + " Nothing was done: register or restore the files that you need first, or add --force."
                    + " 'fr verify' lists the unregistered files, and 'fr status' the displaced versions");
        }
        if (surplus.files() > 0) {
            conversation.notice("Deletes " + sentence(surplus)
                    + (surplus.areRestorable()
                            ? ". 'fr restore' can bring them back while they are in the trash"
                            : ". This cannot be undone completely"));
        }
        var _ = group.acceptManifestAsync().get();
    }

    /** For example "7 unregistered or displaced files with 5000000 bytes: a, b, c, d, e and 2 others". */
    private static String sentence(Surplus surplus) {
        long others = surplus.files() - surplus.first().size();
        return surplus.files() + " unregistered or displaced " + (surplus.files() == 1 ? "file" : "files") + " with "
                + surplus.bytes() + " bytes: "
                + surplus.first().stream().map(FilePath::toString).collect(Collectors.joining(", "))
                + (others > 0 ? " and " + others + " others" : "");
    }

    private void hash() throws IOException, InterruptedException {
        Manifest manifest = group.manifest();
        boolean all = request.getPrefix().isEmpty();
        long total = all ? manifest.bytes() : 0;
        String prefix = request.getPrefix();
        hash(prefix, total);
        if (FilePath.HIDDEN_PREFIX.startsWith(prefix) && !FilePath.HIDDEN_PREFIX.equals(prefix)) {
            hash(FilePath.HIDDEN_PREFIX, total);
        }
        conversation.progress("verifying", bytes, bytes, true);
    }

    private void hash(String prefix, long total) throws IOException, InterruptedException {
        FilePath after = null;
        for (List<FileEntry> page = group.files().list(prefix, null, PAGE);
                !page.isEmpty();
                page = group.files().list(prefix, after, PAGE)) {
            for (FileEntry entry : page) {
                conversation.progress("verifying", bytes, total, true);
                take(entry, group.files().verify(entry, request.getBytesPerSecond()));
                after = entry.path();
            }
        }
    }

    private void take(FileEntry entry, Verified found) throws IOException {
        files++;
        bytes += entry.sizeBytes();
        switch (found) {
            case WHOLE -> whole++;
            case REPLACED, UNWANTED -> files--; // nothing to report
            case MISSING -> {
                missing++;
                repair(entry, "missing");
            }
            case DAMAGED -> {
                damaged++;
                repair(entry, "damaged");
            }
        }
    }

    private void repair(FileEntry entry, String outcome) throws IOException {
        conversation.finding(entry.path(), outcome);
        if (repairs.size() < MAX_REPAIRS) {
            repairs.add(entry);
        } else {
            beyond++;
        }
    }

    private void findUnregistered() throws StorageException, IOException {
        List<FilePath> named = new ArrayList<>();
        group.files().unregistered(request.getPrefix(), path -> {
            unregistered++;
            if (named.size() < MAX_UNREGISTERED) {
                named.add(path);
            }
        });
        for (FilePath path : named) {
            conversation.finding(path, "unregistered");
        }
        List<Unregistrable> passed = new ArrayList<>();
        group.unregistrable(request.getPrefix(), object -> {
            if (object.isFile() && passed.size() < MAX_UNREGISTERED) {
                passed.add(object);
            }
        });
        for (Unregistrable object : passed) {
            conversation.finding(ByteString.copyFromUtf8(object.name()), object.reason());
        }
    }

    private void findForeign() throws StorageException, IOException {
        List<String> named = new ArrayList<>();
        group.localFiles().foreignFiles((name, sizeBytes) -> {
            foreign++;
            foreignBytes += sizeBytes;
            if (named.size() < MAX_UNREGISTERED) {
                named.add(name);
            }
        });
        for (String name : named) {
            conversation.finding(ByteString.copyFromUtf8(name), "foreign");
        }
    }

    private void awaitRepairs() throws IOException, InterruptedException {
        long wanted = repairs.size();
        Deadline deadline = conversation.deadline(Duration.ofMillis(request.getWaitMillis()));
        while (true) {
            for (int i = repairs.size(); i > 0; i--) {
                FileEntry entry = repairs.remove();
                if (isSettled(entry)) {
                    repaired++;
                } else {
                    repairs.add(entry);
                }
            }
            if (repairs.isEmpty() || deadline.isOver()) {
                break;
            }
            conversation.progress("repairing", repaired, wanted, false);
            conversation.pause();
        }
        for (FileEntry entry : repairs) {
            conversation.finding(entry.path(), "not repaired yet");
        }
    }

    /** Returns true if the file is on this node again, or its entry was replaced or deleted. */
    private boolean isSettled(FileEntry entry) {
        FileStatus now = group.members().here(entry.path());
        return now.holds(entry.contentLsn()) || !entry.contentLsn().equals(now.registered());
    }

    private DoneProto result() {
        long remaining = repairs.size() + beyond;
        Map<String, Long> totals = new LinkedHashMap<>();
        totals.put("files", files);
        totals.put("bytes", bytes);
        totals.put("whole", whole);
        totals.put("missing", missing);
        totals.put("damaged", damaged);
        totals.put("repaired", repaired);
        totals.put("remaining", remaining);
        totals.put("unregistered", unregistered);
        if (foreign > 0) {
            totals.put("foreign", foreign);
            totals.put("foreign_bytes", foreignBytes);
        }
        return Conversation.done(remaining == 0 ? ExitCode.OK : ExitCode.NOT_WELL, totals);
    }
}
