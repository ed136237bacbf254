package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.B;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.SELF;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEvents;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.time.ManualScheduler;
import java.io.ByteArrayInputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests a puller that an application creates with {@code Puller.open} and its own fetcher, which passes streams to
 * {@code FetchItem.receive}.
 */
class OwnPullerTest {
    private static final int MIB = PrefixDigests.CHUNK_BYTES;

    private final FakeManifest manifest = new FakeManifest();
    private final ManualScheduler scheduler = new ManualScheduler();
    private final byte[] content = new byte[MIB + 100];
    private final Map<NodeId, byte[]> sent = new HashMap<>();
    private final List<String> fetches = new ArrayList<>();
    private final Fetcher fetcher = (peer, items) -> items.stream()
            .map(item -> {
                int offset = (int) item.offset();
                FetchOutcome outcome =
                        item.receive(new ByteArrayInputStream(sent.get(peer), offset, sent.get(peer).length));
                fetches.add(peer + " from " + offset + ": "
                        + (outcome instanceof FetchOutcome.Failed failed
                                ? failed.reason().kind()
                                : outcome.receivedBytes()));
                return outcome;
            })
            .toList();

    @TempDir
    Path root;

    OwnPullerTest() {
        new Random(1).nextBytes(content);
    }

    private static PullerConfig.Builder config() {
        return PullerConfig.defaults().selfNodeId(SELF).group(new GroupId(new UUID(1, 2)));
    }

    private Puller pull() throws StorageException {
        PullerPeers peers = new PullerPeers(fetcher, (origin, path) -> List.of(A, B), Set::of);
        Puller puller = Puller.open(config().build(), manifest, root, peers, FileEvents.NONE, scheduler);
        manifest.listener(puller);
        manifest.register(PATH, content, A);
        puller.start();
        scheduler.advance(Duration.ofSeconds(5));
        return puller;
    }

    @Test
    void aStreamThatEndsEarlyIsContinuedAfterItsLastCompleteChunk() throws Exception {
        sent.put(A, Arrays.copyOf(content, MIB + 50));
        sent.put(B, Arrays.copyOf(content, 2 * MIB));

        try (Puller puller = pull()) {
            assertThat(fetches).containsExactly("a from 0: UNREACHABLE", "b from " + MIB + ": 100");
            assertThat(root.resolve(PATH.value())).hasBinaryContent(content);
        }
    }

    @Test
    void aCorruptPrefixFromOnePeerDoesNotCountAgainstThePeerThatResumesTheFetch() throws Exception {
        sent.put(A, new byte[MIB + 50]);
        sent.put(B, content);

        try (Puller puller = pull()) {
            assertThat(fetches)
                    .containsExactly(
                            "a from 0: UNREACHABLE", "b from " + MIB + ": BAD_OFFSET", "b from 0: " + content.length);
            assertThat(root.resolve(PATH.value())).hasBinaryContent(content);
        }
    }

    @Test
    void aPeerIsAskedAgainAfterAllHaveSentWrongBytes() throws Exception {
        sent.put(A, new byte[content.length]);
        sent.put(B, new byte[content.length]);

        try (Puller puller = pull()) {
            sent.put(B, content);
            scheduler.advance(Duration.ofMinutes(30));
            assertThat(root.resolve(PATH.value())).hasBinaryContent(content);
        }
    }

    @Test
    void onMissedFollowsEachOpeningOfAUsedDirectory() throws Exception {
        for (int start = 0; start < 2; start++) {
            CompletableFuture<Long> missed = new CompletableFuture<>();
            CompletableFuture<Void> isLost = new CompletableFuture<>();
            FileEvents events = new FileEvents() {
                @Override
                public void onMissed(long count) {
                    missed.complete(count);
                }

                @Override
                public void onReadinessChanged(boolean ready) {
                    if (!ready) {
                        isLost.complete(null);
                    }
                }
            };
            ManualScheduler time = new ManualScheduler();
            PullerPeers peers = new PullerPeers(fetcher, (origin, path) -> List.of(), Set::of);
            try (Puller puller = Puller.open(config().build(), manifest, root, peers, events, time)) {
                puller.start();
                time.runAll();
                puller.followsLog(false); // its event follows all earlier ones
                time.runAll();

                assertThat(isLost).succeedsWithin(Duration.ofMinutes(1));
                assertThat(missed.getNow(null)).isEqualTo(start == 0 ? null : 0L);
            }
        }
    }

    @Test
    void wrongBytesAreNeverPublished() throws Exception {
        sent.put(A, new byte[content.length]);
        sent.put(B, new byte[content.length]);

        try (Puller puller = pull()) {
            assertThat(fetches).startsWith("a from 0: CHECKSUM_MISMATCH", "b from 0: CHECKSUM_MISMATCH");
            assertThat(root.resolve(PATH.value())).doesNotExist();
            assertThat(puller.fullyCaughtUp()).isFalse();
        }
    }

    @Test
    void aDeletedFileIsGarbageCollectedWithAManifestThatDoesNotSupportRounds() throws Exception {
        sent.put(A, content);

        try (Puller puller = pull()) {
            manifest.delete(PATH);
            scheduler.advance(Duration.ofSeconds(5));
            assertThat(root.resolve(".filereplication/kept")).isNotEmptyDirectory();

            scheduler.advance(Duration.ofMinutes(3));
            assertThat(root.resolve(".filereplication/kept")).isEmptyDirectory();
        }
    }

    @Test
    void openingFailsIfTheDirectoryIsInUseOrTheGroupIsMissingOrDifferent() throws Exception {
        try (Puller first = open(config())) {
            assertThatThrownBy(() -> open(config())).isInstanceOf(StorageException.class);
        }

        assertThatThrownBy(() -> open(config().group(null))).hasMessage("group is missing");
        assertThatThrownBy(() -> open(config().group(new GroupId(new UUID(3, 4)))))
                .isInstanceOf(StorageException.class);
        open(config()).close();
    }

    private Puller open(PullerConfig.Builder config) throws StorageException {
        return Puller.open(config.build(), manifest, root, fetcher, (origin, path) -> List.of(), FileEvents.NONE);
    }
}
