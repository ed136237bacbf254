package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.StorageException;
import io.filereplication.client.LocalFileReplication;
import io.filereplication.store.LocalFiles;
import io.filereplication.view.IncrementalViews;
import io.filereplication.view.ViewFollowers;
import io.filereplication.view.ViewFollowers.Edit;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Views with deliberate bugs, under {@link Placements}. */
final class BrokenViews {
    private BrokenViews() {}

    static Variant linksWhateverThePathHas() {
        return new Placements.Settings() {
            @Override
            public LocalFiles files(LocalFiles files, SimulatedNode node) {
                return new ForwardingFiles(files) {
                    @Override
                    public Optional<FileEntry> link(List<FileEntry> entries, Path directory, Set<String> created)
                            throws StorageException {
                        return linkUnchecked(entries, directory, created);
                    }
                };
            }
        };
    }

    static Variant missesDeletes() {
        return hearsOnly(edit -> edit.entry() != null);
    }

    static Variant staysAtItsFirstView() {
        return hearsOnly(edit -> false);
    }

    private static Variant hearsOnly(Predicate<Edit> isHeard) {
        return new Placements.Settings() {
            @Override
            public FollowedViews follow(Life life, String prefix, Path directory) throws StorageException {
                LocalFileReplication files = life.calls().files();
                var real = new IncrementalViews(life.manifest(), life.node()::wants, files.beginView(prefix), prefix);
                return files.followers().follow(prefix, directory, new FilteredEdits(real, isHeard));
            }
        };
    }

    private record FilteredEdits(IncrementalViews real, Predicate<Edit> isHeard) implements ViewFollowers.Source {
        @Override
        public void note(@Nullable Edit edit) {
            if (edit == null || isHeard.test(edit)) {
                real.note(edit);
            }
        }

        @Override
        public FileReplication.@Nullable View make(ViewFollowers.NextView next, FileReplication.@Nullable View shown)
                throws StorageException, IOException {
            return real.make(next, shown);
        }

        @Override
        public boolean isBehind() {
            return real.isBehind();
        }

        @Override
        public @Nullable Path reuse(Path unused) {
            return real.reuse(unused);
        }

        @Override
        public void close() {
            real.close();
        }
    }
}
