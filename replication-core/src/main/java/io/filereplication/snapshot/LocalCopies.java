package io.filereplication.snapshot;

import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.PartialFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes missing files of a snapshot from directories of this node, so that no member has to send them. The files belong
 * to a running database that may change them at any time. So they are copied instead of linked, and the copy is
 * verified.
 *
 * <p>Used by one thread at a time.
 */
final class LocalCopies {
    private static final Logger LOG = LoggerFactory.getLogger(LocalCopies.class);

    private final Supplier<List<Path>> directories;
    private final SnapshotStore store;

    /** The digests of the last call, so that a repeated attempt does not read the files again. */
    private Map<Candidate, Sha256> hashed = Map.of();

    private record Candidate(Path path, long sizeBytes, FileTime modified) {}

    LocalCopies(Supplier<List<Path>> directories, SnapshotStore store) {
        this.directories = directories;
        this.store = store;
    }

    /**
     * Adds the files that are missing in the store and exist here under any name. Reads only files with the size of a
     * missing one.
     */
    void copy(List<SnapshotFile> files, BooleanSupplier isCancelled) throws StorageException {
        List<Path> tops = directories.get();
        if (tops.isEmpty()) {
            return;
        }
        Map<Sha256, SnapshotFile> missing = new HashMap<>();
        files.stream()
                .filter(file -> file.sizeBytes() > 0 && !store.has(file.entry()))
                .forEach(file -> missing.put(file.sha256(), file));
        Set<Long> sizes = missing.values().stream().map(SnapshotFile::sizeBytes).collect(Collectors.toSet());
        Map<Candidate, Sha256> known = hashed;
        hashed = new HashMap<>();
        for (Candidate candidate : candidates(tops, sizes)) {
            if (missing.isEmpty() || isCancelled.getAsBoolean()) {
                return;
            }
            try {
                Sha256 sha256 = known.get(candidate);
                if (sha256 == null) {
                    sha256 = read(candidate, null, isCancelled).digestSoFar();
                }
                hashed.put(candidate, sha256);
                SnapshotFile wanted = missing.get(sha256);
                if (wanted != null && copy(candidate, wanted, isCancelled)) {
                    missing.remove(sha256);
                }
            } catch (IOException e) {
                LOG.debug("Cannot use {}, so a member sends that file", candidate.path(), e);
            }
        }
    }

    /** Returns false if the file has changed since it was hashed. */
    private boolean copy(Candidate from, SnapshotFile file, BooleanSupplier isCancelled)
            throws IOException, StorageException {
        try (PartialFile partial = store.receive(file.entry())) {
            partial.truncate(0);
            PrefixHasher copied;
            try {
                copied = read(from, partial, isCancelled);
            } catch (IOException e) {
                partial.discard();
                throw e;
            }
            if (!file.entry().hasContent(copied.digestSoFar(), copied.position())) {
                partial.discard();
                return false;
            }
            store.finish(partial, copied.digests());
            return true;
        }
    }

    private static PrefixHasher read(Candidate file, @Nullable PartialFile copy, BooleanSupplier isCancelled)
            throws IOException, StorageException {
        PrefixHasher hasher = new PrefixHasher();
        ByteBuffer buffer = ByteBuffer.allocate((int) Math.min(PrefixDigests.CHUNK_BYTES, file.sizeBytes()));
        try (FileChannel in = FileChannel.open(file.path())) {
            FileHasher.read(in::read, file.sizeBytes(), buffer, hasher::update, piece -> {
                if (isCancelled.getAsBoolean()) {
                    throw new IOException("The download was cancelled");
                }
                if (copy != null) {
                    copy.append(piece);
                }
            });
        }
        if (hasher.position() < file.sizeBytes()) {
            throw new IOException("The file was truncated");
        }
        return hasher;
    }

    private static List<Candidate> candidates(List<Path> tops, Set<Long> sizes) {
        List<Candidate> found = new ArrayList<>();
        SimpleFileVisitor<Path> visitor = new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) {
                if (attributes.isRegularFile() && sizes.contains(attributes.size())) {
                    found.add(new Candidate(file, attributes.size(), attributes.lastModifiedTime()));
                }
                return found.size() < SnapshotList.MAX_FILES ? FileVisitResult.CONTINUE : FileVisitResult.TERMINATE;
            }

            @Override
            public FileVisitResult visitFileFailed(Path file, IOException e) {
                return FileVisitResult.CONTINUE; // The database has just deleted it.
            }
        };
        for (Path top : tops) {
            try {
                Files.walkFileTree(top.toRealPath(), visitor);
            } catch (IOException e) {
                LOG.debug("Cannot list {}, so members send its files", top, e);
            }
        }
        return found;
    }
}
