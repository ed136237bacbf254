package io.filereplication.node.command;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.Verified;
import io.filereplication.Sha256;
import io.filereplication.disk.FileHasher;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Offer;
import io.filereplication.node.control.proto.ControlProtocol.ContentProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.InventoryPageProto;
import io.filereplication.node.control.proto.ControlProtocol.InventoryProto;
import io.filereplication.node.control.proto.ControlProtocol.OfferProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.File;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * Gives a command what it needs to compare a directory with the registered files: their entries, and the digests of its
 * sources.
 */
record CompareRequest(ReplicatedGroup group, Path storageRoot, Conversation conversation) {
    /** So many entries of the largest size fit into a message. */
    private static final int PAGE_ENTRIES = 500;

    private static final int HASH_BYTES = 256 << 10;
    private static final int PROGRESS_BYTES = 16 << 20;

    DoneProto inventory(InventoryProto request) throws CommandFailure, IOException, InterruptedException {
        new ClusterWait(group, conversation).awaitCurrent();
        Manifest manifest = group.manifest();
        List<FileEntry> entries = request.hasPrefix()
                ? manifest.list(request.getPrefix()).entries()
                : request.getPathsList().stream()
                        .map(path -> manifest.get(FilePath.ofUtf8(path.toByteArray())))
                        .filter(Objects::nonNull)
                        .toList();
        for (int from = 0; from < entries.size(); from += PAGE_ENTRIES) {
            InventoryPageProto.Builder page = InventoryPageProto.newBuilder();
            for (FileEntry entry : entries.subList(from, Math.min(entries.size(), from + PAGE_ENTRIES))) {
                page.addEntries(ManifestCodec.message(entry))
                        .addIsLacking(request.getChecksBytes() && isLacking(entry));
            }
            conversation.reply(ReplyProto.newBuilder().setInventory(page).build());
        }
        return Conversation.done(ExitCode.OK, Map.of("files", (long) entries.size()));
    }

    /** Also stats the file, so that a sync brings back a file that was removed or cut without the node's knowledge. */
    private boolean isLacking(FileEntry entry) throws InterruptedException {
        File file = new File(storageRoot.toFile(), entry.path().value());
        boolean isThere = group.members().here(entry.path()).holds(entry.contentLsn())
                && (entry.sizeBytes() == 0 ? file.isFile() : file.length() == entry.sizeBytes());
        if (isThere) {
            return false;
        }
        // Makes the node distrust its copy. Otherwise it would drop the bytes that the command then puts.
        Verified found = group.files().verify(entry, 0);
        return found == Verified.MISSING || found == Verified.DAMAGED;
    }

    /** Hashes the offered file. Replies with no content if this node does not see the file. */
    DoneProto hash(OfferProto offer) throws IOException {
        try (FileChannel file = Offer.open(offer)) {
            if (file != null) {
                AtomicLong done = new AtomicLong();
                Sha256 sha256 = FileHasher.sha256(Channels.newInputStream(file), new byte[HASH_BYTES], read -> {
                    if (done.addAndGet(read) % PROGRESS_BYTES < read) {
                        conversation.progress("comparing", done.get(), file.size(), true);
                    }
                });
                ContentProto.Builder content = ContentProto.newBuilder()
                        .setSizeBytes(done.get())
                        .setSha256(ByteString.copyFrom(sha256.toBytes()));
                conversation.reply(ReplyProto.newBuilder().setContent(content).build());
            }
        }
        return Conversation.DONE;
    }
}
