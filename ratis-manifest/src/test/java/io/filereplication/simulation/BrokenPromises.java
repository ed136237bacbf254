package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.PartialFile;
import io.filereplication.store.LocalFiles;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongConsumer;
import java.util.stream.Stream;

/** Nodes with one deliberate bug each in the trash, in the hashing of kept files, or in the handling of stalls. */
final class BrokenPromises {
    private BrokenPromises() {}

    private static class WithCallers implements Variant {
        @Override
        public boolean hasCallers() {
            return true;
        }

        @Override
        public boolean hasSmallLimits() {
            return false;
        }

        @Override
        public int nodes(int drawn) {
            return 3;
        }
    }

    private static class WithStalls implements Variant {
        @Override
        public int copies(int drawn) {
            return 0;
        }

        @Override
        public boolean hasStalls() {
            return true;
        }
    }

    private static class WithRot extends WithCallers {
        @Override
        public int copies(int drawn) {
            return 0;
        }

        @Override
        public boolean rotsOften() {
            return true;
        }
    }

    /** The store believes that each deleted or replaced file has another path now. */
    static Variant takesLossesForMoves() {
        return new WithCallers() {
            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return new ForwardingFiles(files) {
                    @Override
                    public void deregistered(List<FileEntry> entries, List<FileEntry> puts) {
                        Stream<FileEntry> moved = entries.stream().map(BrokenPromises::moved);
                        super.deregistered(
                                entries, Stream.concat(puts.stream(), moved).toList());
                    }
                };
            }
        };
    }

    private static FileEntry moved(FileEntry entry) {
        return new FileEntry(
                FilePath.of("moved/" + entry.path().value()),
                entry.sha256(),
                entry.sizeBytes(),
                entry.originNodeId(),
                entry.createdAt(),
                entry.attributes(),
                entry.contentLsn(),
                entry.lsn());
    }

    /** A member reports that it has emptied its trash, and keeps the files. */
    static Variant onlyReportsEmptying() {
        return new WithCallers() {
            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return new ForwardingFiles(files) {
                    @Override
                    public Emptied emptyTrash(String path, Duration timeout) {
                        return new Emptied(0, 0, 0);
                    }
                };
            }
        };
    }

    /** A holder promises a file without a hash if it has a file of that name. */
    static Variant promisesEarlierBytes() {
        return new WithRot() {
            @Override
            public List<HoldAnswer> hold(SimulatedNode node, List<FileToHold> files, Holding response)
                    throws InterruptedException {
                Life life = node.life();
                // The missing hash makes no difference for intact bytes.
                boolean hasRotten = files.stream()
                        .flatMap(file -> earlierBytes(node, file.path(), file.sha256()).stream())
                        .anyMatch(node::hasRotted);
                if (life == null || !hasRotten) {
                    return response.get();
                }
                long round = life.manifest().round();
                return files.stream()
                        .map(file -> HoldAnswer.held(round, file.sizeBytes()))
                        .toList();
            }
        };
    }

    /** A member fills a partial file from its own earlier copy, and hashes only the bytes of its peer. */
    static Variant publishesEarlierBytes() {
        return new WithRot() {
            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return new ForwardingFiles(files) {
                    @Override
                    public HashedCopy hashAndPromise(FileEntry entry, LongConsumer progress) {
                        return HashedCopy.NONE;
                    }

                    @Override
                    public PartialFile receive(FileEntry entry) throws StorageException {
                        Optional<byte[]> earlier = earlierBytes(node, entry.path(), entry.sha256());
                        PartialFile file = super.receive(entry);
                        return earlier.map(bytes -> filledFrom(bytes, file)).orElse(file);
                    }
                };
            }
        };
    }

    private static PartialFile filledFrom(byte[] earlier, PartialFile file) {
        return new ForwardingPartial(file) {
            @Override
            public void append(ByteBuffer... parts) throws StorageException {
                for (ByteBuffer part : parts) {
                    super.append(ByteBuffer.wrap(earlier, (int) length(), part.remaining()));
                    part.position(part.limit());
                }
            }
        };
    }

    /** The bytes that {@code kept/} or the trash has under the name of a content. */
    private static Optional<byte[]> earlierBytes(SimulatedNode node, FilePath path, Sha256 sha256) {
        String wanted = MemoryDisk.nameOf(path, sha256);
        return Stream.of("kept", "trash")
                .flatMap(directory -> node.disk().ownNames(directory).stream().map(name -> directory + "/" + name))
                .filter(name -> name.endsWith(wanted))
                .findFirst()
                .map(name -> node.disk().bytes(FilePath.RESERVED_SEGMENT + "/" + name));
    }

    /** A disk that takes no writes passes its probe. */
    static Variant probesWithoutWriting() {
        return new WithStalls() {
            @Override
            public boolean probesWithWrites() {
                return false;
            }
        };
    }

    /** A connection that a firewall has forgotten stays in use. */
    static Variant keepsSilentConnections() {
        return new WithStalls() {
            @Override
            public boolean replacesSilentConnections() {
                return false;
            }
        };
    }
}
