package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.HoldAnswer;
import io.filereplication.ManifestView;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.PutFile;
import io.filereplication.store.StoreHost.Wanted;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Local files with one deliberate bug each. */
final class BrokenFiles {
    private BrokenFiles() {}

    private static Variant files(BiFunction<LocalFiles, SimulatedNode, LocalFiles> broken) {
        return new Variant() {
            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return broken.apply(files, node);
            }
        };
    }

    /** Unpacks a wrapped partial file before it is published. */
    private static class Unwrapping extends ForwardingFiles {
        Unwrapping(LocalFiles files) {
            super(files);
        }

        @Override
        public List<Optional<StorageException>> keep(List<Whole> whole) {
            return super.keep(whole.stream()
                    .map(file -> new Whole(ForwardingPartial.innerOf(file.file()), file.digests()))
                    .toList());
        }
    }

    /** A partial file of full size is the finished file, and what was found to be bad stays. */
    static LocalFiles fullSizeIsFinished(LocalFiles files) {
        return new Unwrapping(files) {
            @Override
            public PartialFile receive(FileEntry entry) throws StorageException {
                return new ForwardingPartial(super.receive(entry)) {
                    @Override
                    public @Nullable PrefixDigests digests() {
                        boolean full = length() == entry.sizeBytes() && length() > 0;
                        boolean small = entry.sizeBytes() <= PrefixDigests.CHUNK_BYTES;
                        return full && small ? claimed(entry.sha256(), entry.sizeBytes()) : super.digests();
                    }

                    @Override
                    public void discard() {
                        close();
                    }
                };
            }
        };
    }

    private static PrefixDigests claimed(Sha256 sha256, long sizeBytes) {
        return PrefixDigests.of(sizeBytes == 0 ? new byte[0] : sha256.toBytes(), sizeBytes);
    }

    /** A put is proposed when its bytes are durable on its own node. */
    static Variant asksNobodyToHoldPuts() {
        return new Variant() {
            @Override
            public WriteQuorum.Peers holders(WriteQuorum.Peers peers) {
                return (member, files) -> files.stream()
                        .map(file -> HoldAnswer.held(Long.MAX_VALUE, file.sizeBytes()))
                        .toList();
            }
        };
    }

    /** A node that starts does not know that it has files from before. */
    static Variant showsFilesAsTheyComeAfterAStart() {
        return files((files, node) -> new ForwardingFiles(files) {
            private boolean hasCompared;

            @Override
            public List<PublishedFile> page(@Nullable FilePath after, int limit) {
                return hasCompared ? super.page(after, limit) : List.of();
            }

            @Override
            public void compared(List<FileEntry> gone, List<FileEntry> arrived) {
                hasCompared = true;
                super.compared(gone, arrived);
            }
        });
    }

    /** The application is not told of new files. */
    static Variant publishesSilently() {
        return files((files, node) -> new ForwardingFiles(files) {
            @Override
            public void watchSwitches(Consumer<Switched> watcher) {
                super.watchSwitches(
                        effect -> watcher.accept(new Switched(List.of(), effect.replaced(), effect.removed())));
            }
        });
    }

    /** For a moment, and after a crash in it for longer, a registered path has no file. */
    static Variant makesRoomFirst() {
        return new Variant() {
            @Override
            public boolean makesRoomFirst() {
                return true;
            }
        };
    }

    /** A pull that nobody can be asked for is over. */
    static Variant withoutPeersItIsHere() {
        return files((files, node) -> new ForwardingFiles(files) {
            @Override
            public Presence lookUp(FileEntry entry) throws StorageException {
                Life life = node.life();
                return life != null && !life.knowsMembers() ? Presence.HERE : super.lookUp(entry);
            }
        });
    }

    /** The beginning of the published older version ends up in the partial file. */
    static Variant mixesVersions() {
        return files((files, node) -> new Unwrapping(files) {
            @Override
            public PartialFile receive(FileEntry entry) throws StorageException {
                byte[] older = node.disk().bytes(entry.path().value());
                PartialFile file = super.receive(entry);
                return older == null || file.digests() != null ? file : mixing(file, older);
            }
        });
    }

    private static PartialFile mixing(PartialFile file, byte[] older) {
        return new ForwardingPartial(file) {
            @Override
            public void append(ByteBuffer... parts) throws StorageException {
                for (ByteBuffer bytes : parts) {
                    ByteBuffer mixed = ByteBuffer.allocate(bytes.remaining());
                    for (long at = length(); bytes.hasRemaining(); at++) {
                        byte next = bytes.get();
                        mixed.put(at < older.length / 2 ? older[(int) at] : next);
                    }
                    super.append(mixed.flip());
                }
            }
        };
    }

    /** A file of the right size is here. */
    static Variant sizeIsEnough() {
        return files((files, node) -> new ForwardingFiles(files) {
            @Override
            public Presence lookUp(FileEntry entry) throws StorageException {
                byte[] there = node.disk().bytes(entry.path().value());
                return there != null && there.length == entry.sizeBytes() ? Presence.HERE : super.lookUp(entry);
            }
        });
    }

    /** What this node wrote itself is here. */
    static Variant originTrustsItself() {
        return files((files, node) -> new ForwardingFiles(files) {
            private boolean wroteIt(FileEntry entry) {
                PublishedFile file = published(entry.path());
                return entry.originNodeId().equals(node.id())
                        && file != null
                        && file.entry().hasContentOf(entry);
            }

            @Override
            public Presence lookUp(FileEntry entry) throws StorageException {
                return wroteIt(entry) ? Presence.HERE : super.lookUp(entry);
            }

            @Override
            public Presence verify(FileEntry entry, long bytesPerSecond) throws StorageException, InterruptedException {
                return wroteIt(entry) ? Presence.HERE : super.verify(entry, bytesPerSecond);
            }
        });
    }

    /** Whatever lies at the path is sent under the digest that was asked for. */
    static Variant servesWhatItHas() {
        return new Variant() {
            @Override
            public boolean allows(FaultKind kind) {
                return !kind.name().startsWith("MESSAGE");
            }

            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return new ForwardingFiles(files) {
                    @Override
                    public Opening open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException {
                        Opening opening = super.open(path, sha256, sizeBytes);
                        byte[] there = node.disk().bytes(path.value());
                        boolean small = sizeBytes <= PrefixDigests.CHUNK_BYTES;
                        boolean stale =
                                there != null && there.length > 0 && small && opening instanceof Opening.NotHere;
                        return stale
                                ? new Opening.Opened(
                                        new StaleFile(path, claimed(sha256, sizeBytes), ByteBuffer.wrap(there)))
                                : opening;
                    }
                };
            }
        };
    }

    /** A copy that was found to be bad is only busy, whoever asks. */
    static Variant isBusyWithBadCopies() {
        return files((files, node) -> new ForwardingFiles(files) {
            @Override
            public Opening open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException {
                Opening opening = super.open(path, sha256, sizeBytes);
                boolean bad = opening instanceof Opening.NotHere && node.disk().bytes(path.value()) != null;
                return bad ? new Opening.NotReady() : opening;
            }
        });
    }

    /** Older bytes under a newer content's digest, repeated up to its size. */
    private record StaleFile(FilePath path, PrefixDigests digests, ByteBuffer bytes) implements OpenFile {
        @Override
        public int read(ByteBuffer target, long position) {
            if (position >= sizeBytes()) {
                return -1;
            }
            int count = 0;
            for (long at = position; target.hasRemaining() && at < sizeBytes(); at++, count++) {
                target.put(bytes.get((int) (at % bytes.capacity())));
            }
            return count;
        }

        @Override
        public void close() {}
    }

    /** Every attempt begins with an empty partial file. */
    static Variant truncatesAtEachAttempt() {
        return new Variant() {
            @Override
            public int largeFilesPercent() {
                return 40;
            }

            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return new ForwardingFiles(files) {
                    @Override
                    public PartialFile receive(FileEntry entry) throws StorageException {
                        PartialFile file = super.receive(entry);
                        if (file.digests() == null) {
                            file.truncate(0);
                        }
                        return file;
                    }
                };
            }
        };
    }

    /** A scan finds nothing to remove. */
    static Variant forgetsWhatToRemove() {
        return files((files, node) -> new ForwardingFiles(files) {
            @Override
            public List<PublishedFile> page(@Nullable FilePath after, int limit) {
                return List.of();
            }
        });
    }

    /** Nobody deletes what was received of files that are not wanted any more. */
    static Variant neverCollects() {
        return files((files, node) -> new ForwardingFiles(files) {
            @Override
            public void collect(Predicate<String> isRequested) {}
        });
    }

    /** An empty file has a bad offset. */
    static Variant refusesEmptyFiles() {
        return files((files, node) -> new ForwardingFiles(files) {
            @Override
            public PartialFile receive(FileEntry entry) throws StorageException {
                if (entry.sizeBytes() == 0) {
                    throw new StorageException("Offset 0 is not below the size");
                }
                return super.receive(entry);
            }
        });
    }

    /** Kept files are deleted although a registered file is missing that has their bytes. */
    static Variant collectsNeededFiles() {
        return new Variant() {
            @Override
            public Wanted wantedInStore(Wanted wants) {
                return entry -> false;
            }
        };
    }

    /** For the collector each round is over at once. */
    static Variant collectsPromisedFiles() {
        return new Variant() {
            @Override
            public ManifestView manifestForStore(ManifestView manifest, SimulatedNode node) {
                return new ForwardingManifest(manifest) {
                    private long asked;

                    @Override
                    public long round() {
                        return ++asked;
                    }
                };
            }
        };
    }

    /** The bytes of a put are anybody's before its outcome is known. */
    static Variant doesNotHoldPuts() {
        return files((files, node) -> new ForwardingFiles(files) {
            @Override
            public PutFile beginPut(FilePath path, long sizeHint) throws StorageException {
                return ForwardingPending.after(super.beginPut(path, sizeHint), file -> new ForwardingPending(file) {
                    @Override
                    public void sync() throws StorageException {
                        super.sync();
                        close();
                    }
                });
            }
        });
    }

    /** No fsync of a file's bytes before it gets its path. */
    static Variant doesNotSyncFiles() {
        return withoutSyncOf("/partial/");
    }

    /** No fsync of the names of received files before they get their paths. */
    static Variant doesNotSyncReceivedNames() {
        return new Variant() {
            @Override
            public int action(int drawn) {
                return drawn % 4 == 0 ? Disturbance.CRASH : Disturbance.CHANGE;
            }

            @Override
            public boolean syncs(String name) {
                return !name.endsWith("/kept");
            }
        };
    }

    /** No fsync of the journal before names change. */
    static Variant doesNotSyncJournal() {
        return withoutSyncOf("/journal-");
    }

    /** The fsync of a directory begins before the end of its switch, and yet the directory is forgotten. */
    static Variant forgetsDirectoriesEarly() {
        return new Compactions() {
            @Override
            public boolean forgetsDirectoriesEarly() {
                return true;
            }
        };
    }

    private static Variant withoutSyncOf(String names) {
        Pattern pattern = Pattern.compile(names);
        return new Variant() {
            @Override
            public boolean syncs(String name) {
                return !pattern.matcher(name).find();
            }
        };
    }
}
