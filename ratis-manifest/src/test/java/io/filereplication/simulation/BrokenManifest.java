package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.ManifestView;
import io.filereplication.StorageException;
import io.filereplication.pull.PullProbe;
import io.filereplication.pull.PullerConfig;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/** Ways of not hearing, or not believing, what the manifest says: one deliberate bug each. */
final class BrokenManifest {
    private static final long LATE_NANOS = 5_000_000_000L;
    private static final int ROOM_IN_THE_QUEUE = 2;

    private BrokenManifest() {}

    private static Variant listener(BiFunction<ManifestListener, SimulatedNode, ManifestListener> broken) {
        return new Variant() {
            @Override
            public ManifestListener listener(ManifestListener puller, SimulatedNode node) {
                return broken.apply(puller, node);
            }

            @Override
            public PullerConfig.Builder config(PullerConfig.Builder config) {
                return config.catchUpInterval(Duration.ofDays(1));
            }
        };
    }

    private static boolean isFull(SimulatedNode node) {
        Life life = node.life();
        PullProbe probe = life == null ? null : life.probe();
        return life != null && probe != null && probe.size() >= life.config().queueSize();
    }

    /** What finds no room in the queue is forgotten. */
    static Variant dropsWhatFindsNoRoom() {
        return listener((puller, node) -> new ForwardingListener(puller) {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes, List<FileEntry> overwritten) {
                super.changed(at, isFull(node) ? List.of() : puts, deletes, overwritten);
            }
        });
    }

    /** An installed snapshot is no news, and one scan is enough. */
    static Variant ignoresInstalls() {
        return listener((puller, node) -> new ForwardingListener(puller) {
            @Override
            public void replaced() {}
        });
    }

    /** Reports the paths of a change one after another. */
    static Variant tellsOnePathAtATime() {
        return listener((puller, node) -> new ForwardingListener(puller) {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes, List<FileEntry> overwritten) {
                deletes.forEach(deleted -> super.changed(at, List.of(), List.of(deleted), overwritten));
                puts.forEach(put -> super.changed(at, List.of(put), List.of(), overwritten));
            }
        });
    }

    /** Acts on a change that the puller has not heard of. */
    static Variant actsBeforeItHears() {
        return new Variant() {
            @Override
            public int action(int drawn) {
                return drawn % 2 == 0 ? Disturbance.CHANGE : drawn;
            }

            @Override
            public ManifestView manifestForPuller(ManifestView manifest, SimulatedNode node) {
                return never(manifest);
            }

            @Override
            public ManifestView manifestForStore(ManifestView manifest, SimulatedNode node) {
                return never(manifest);
            }

            private ManifestView never(ManifestView manifest) {
                return new ForwardingManifest(manifest) {
                    @Override
                    public boolean isMidChange() {
                        return false;
                    }
                };
            }
        };
    }

    /** A delete stops no pull, and publishing believes what was once registered. */
    static Variant doesNotHearOfDeletes() {
        return new Variant() {
            @Override
            public int action(int drawn) {
                return drawn % 4 == 0 ? Disturbance.DELETE : drawn;
            }

            @Override
            public ManifestListener listener(ManifestListener puller, SimulatedNode node) {
                return new ForwardingListener(puller) {
                    @Override
                    public void changed(
                            Lsn at, List<FileEntry> puts, List<FileEntry> deletes, List<FileEntry> overwritten) {
                        super.changed(at, puts, List.of(), overwritten);
                    }
                };
            }

            @Override
            public ManifestView manifestForPuller(ManifestView manifest, SimulatedNode node) {
                return remembering(manifest);
            }

            @Override
            public ManifestView manifestForStore(ManifestView manifest, SimulatedNode node) {
                return remembering(manifest);
            }
        };
    }

    private static ManifestView remembering(ManifestView manifest) {
        Map<FilePath, FileEntry> last = new HashMap<>();
        return new ForwardingManifest(manifest) {
            @Override
            public @Nullable FileEntry get(FilePath path) {
                FileEntry now = super.get(path);
                if (now != null) {
                    last.put(path, now);
                }
                return last.get(path);
            }
        };
    }

    /** A late delete removes what is there by then. */
    static Variant deletesByPath() {
        return new Variant() {
            private final Set<Task> deleting = new HashSet<>();

            @Override
            public ManifestListener listener(ManifestListener puller, SimulatedNode node) {
                Kernel kernel = node.world().kernel();
                SimulatedProcess process = node.process();
                return new ForwardingListener(puller) {
                    @Override
                    public void changed(
                            Lsn at, List<FileEntry> puts, List<FileEntry> deletes, List<FileEntry> overwritten) {
                        super.changed(at, puts, deletes, overwritten);
                        for (FileEntry removed : deletes) {
                            kernel.at(
                                    LATE_NANOS,
                                    () -> kernel.spawn(process, "remove", () -> {
                                        deleting.add(kernel.current());
                                        remove(node, removed.path());
                                    }));
                        }
                    }
                };
            }

            @Override
            public ManifestView manifestForStore(ManifestView manifest, SimulatedNode node) {
                return new ForwardingManifest(manifest) {
                    @Override
                    public @Nullable FileEntry get(FilePath path) {
                        return deleting.contains(node.world().kernel().current()) ? null : super.get(path);
                    }
                };
            }
        };
    }

    private static void remove(SimulatedNode node, FilePath path) {
        Life life = node.life();
        if (life == null) {
            return;
        }
        try {
            var _ = life.files().remove(List.of(path));
        } catch (StorageException e) {
            node.world().kernel().note("remove failed", 0);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** A scan takes what found no room for enqueued. */
    static Variant scanLosesWhatFindsNoRoom() {
        return new Variant() {
            @Override
            public ManifestView manifestForPuller(ManifestView manifest, SimulatedNode node) {
                return new ForwardingManifest(manifest) {
                    @Override
                    public List<FileEntry> page(@Nullable FilePath after, int limit) {
                        int[] room = {ROOM_IN_THE_QUEUE};
                        return super.page(after, limit).stream()
                                .filter(entry -> isPublished(node, entry) || room[0]-- > 0)
                                .toList();
                    }
                };
            }
        };
    }

    private static boolean isPublished(SimulatedNode node, FileEntry entry) {
        Life life = node.life();
        return life != null && life.isOpen() && life.files().isPublished(entry);
    }

    /** The store hears neither that the log has begun again nor that the manifest is older than the files. */
    static Variant hidesItsHistory() {
        return new Variant() {
            @Override
            public ManifestView manifestForStore(ManifestView manifest, SimulatedNode node) {
                return new ForwardingManifest(manifest) {
                    @Override
                    public UUID history() {
                        return new UUID(0, 1);
                    }

                    @Override
                    public long appliedIndex() {
                        return Long.MAX_VALUE;
                    }
                };
            }
        };
    }

    /** A page that cannot be read ends the scans for good. */
    static Variant pageErrorEndsScans() {
        return new Variant() {
            @Override
            public ManifestView manifestForPuller(ManifestView manifest, SimulatedNode node) {
                return new ForwardingManifest(manifest) {
                    @Override
                    public List<FileEntry> page(@Nullable FilePath after, int limit) {
                        throw new IllegalStateException("No page today, nor ever after");
                    }
                };
            }
        };
    }
}
