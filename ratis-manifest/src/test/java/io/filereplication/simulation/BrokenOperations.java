package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.ReplicationFilter;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import io.filereplication.serve.FileServer;
import io.filereplication.store.LocalFiles;
import io.filereplication.time.BandwidthLimits;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/** What an operator or an application asks for and does not get, one each. */
final class BrokenOperations {
    private BrokenOperations() {}

    static Variant ignoresPauses() {
        return new Variant() {
            @Override
            public void pause(Puller puller) {}
        };
    }

    /** The puller waits while the application handles an event. */
    static Variant waitsForTheApplication() {
        return new Variant() {
            @Override
            public int action(int drawn) {
                return drawn % 2 == 0 ? Disturbance.PUT : drawn;
            }

            @Override
            public Executor eventThread(Executor own) {
                return Runnable::run;
            }
        };
    }

    /** A node whose log has failed says nothing about it. */
    static Variant ignoresFailedLogs() {
        return new Variant() {
            @Override
            public void logFailed(Puller puller, FileServer server) {}
        };
    }

    /** A node whose log has failed does not serve its files. */
    static Variant stopsServingWhenTheLogFails() {
        return new Variant() {
            @Override
            public int action(int drawn) {
                return drawn % 16 == 0 ? Disturbance.FAIL_LOG : drawn % 2 == 0 ? Disturbance.PUT : Disturbance.PAUSE;
            }

            @Override
            public void logFailed(Puller puller, FileServer server) {
                puller.followsLog(false);
                server.close();
            }
        };
    }

    static Variant ignoresLimits() {
        return new Variant() {
            @Override
            public int action(int drawn) {
                return drawn % 16 == 0 ? Disturbance.LIMIT : Disturbance.PUT;
            }

            @Override
            public void limit(BandwidthLimits<NodeId> incoming, OptionalLong bytesPerSecond) {}
        };
    }

    /** The old secret goes from one node before the new one is known to the others. */
    static Variant rotatesCarelessly() {
        return new Variant() {
            @Override
            public boolean rotatesCarelessly() {
                return true;
            }
        };
    }

    static Variant ignoresTheFilter() {
        return new Variant() {
            @Override
            public PullerConfig.Builder config(PullerConfig.Builder config) {
                return config.filter(ReplicationFilter.ALL);
            }
        };
    }

    /** An own file stays although others have registered what is not wanted here in its place. */
    static Variant keepsWhatIsLeftBehind() {
        return new Variant() {
            @Override
            public int action(int drawn) {
                return Disturbance.PUT;
            }

            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return new ForwardingFiles(files) {
                    @Override
                    public List<Removal> remove(List<FilePath> paths) throws StorageException, InterruptedException {
                        Life life = node.life();
                        return super.remove(paths.stream()
                                .filter(path -> life == null || life.manifest().get(path) == null)
                                .toList());
                    }
                };
            }
        };
    }

    /** What was registered where it lies is never taken for here. */
    static Variant overlooksFilesInPlace() {
        return new Variant() {
            @Override
            public int action(int drawn) {
                return drawn % 4 == 0 ? Disturbance.IN_PLACE : drawn;
            }

            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return new ForwardingFiles(files) {
                    @Override
                    public boolean isPublished(FileEntry entry) {
                        return !node.inPlace().contains(entry.sha256()) && super.isPublished(entry);
                    }

                    @Override
                    public Presence lookUp(FileEntry entry) throws StorageException {
                        return node.inPlace().contains(entry.sha256()) ? Presence.ABSENT : super.lookUp(entry);
                    }

                    // Otherwise the store would find the bytes at their path, and hide the bug.
                    @Override
                    public PartialFile receive(FileEntry entry) throws StorageException {
                        if (node.inPlace().contains(entry.sha256())) {
                            throw new StorageException("Another file is in the way of " + entry.path());
                        }
                        return super.receive(entry);
                    }
                };
            }
        };
    }

    /** The node does not wait until its writer session is open: it believes a manifest that is still being replayed. */
    static Variant doesNotWaitForItsOpening() {
        return new Variant() {
            @Override
            public CompletableFuture<Void> opened(CompletableFuture<Void> opened) {
                return CompletableFuture.completedFuture(null);
            }
        };
    }
}
