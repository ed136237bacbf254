package io.filereplication.example;

import io.filereplication.FileEvents;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import io.filereplication.StorageException;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.manifest.Manifest;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** A puller with its own transport, which copies the files of a group from the members' mounted storage roots. */
record Mirror(Manifest manifest, Puller puller) implements AutoCloseable {
    static Mirror start(ReplicatedGroup group, Map<NodeId, Path> mounts, Path directory) throws StorageException {
        PeerResolver resolver = (origin, path) -> List.copyOf(mounts.keySet());
        Fetcher fetcher = (peer, items) -> items.stream()
                .map(item -> copy(Objects.requireNonNull(mounts.get(peer)), item))
                .toList();
        Manifest manifest = group.manifest();
        PullerConfig config = PullerConfig.defaults()
                .selfNodeId(NodeId.of("mirror"))
                .group(manifest.group())
                .workers(2)
                .build();

        group.files().awaitCurrent().join(); // the puller removes the files that the manifest lacks
        Puller puller = Puller.open(config, manifest, directory, fetcher, resolver, FileEvents.NONE);
        manifest.addListener(puller);
        puller.start();
        return new Mirror(manifest, puller);
    }

    private static FetchOutcome copy(Path mount, FetchItem item) {
        try (InputStream in =
                Files.newInputStream(mount.resolve(item.entry().path().value()))) {
            in.skipNBytes(item.offset()); // an interrupted fetch continues here
            return item.receive(in);
        } catch (IOException e) {
            return new FetchOutcome.Failed(new FetchException(FetchException.Kind.FILE_NOT_ON_PEER, e.toString()), 0);
        }
    }

    @Override
    public void close() {
        manifest.removeListener(puller);
        puller.close();
    }
}
