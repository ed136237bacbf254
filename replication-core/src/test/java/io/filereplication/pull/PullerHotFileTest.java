package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.B;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.fetch.FetchException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** A path that is replaced faster than its file arrives. */
class PullerHotFileTest {
    private final OneNode node = new OneNode().started();
    private final List<FileEntry> versions = new ArrayList<>();

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    private FileEntry replace() {
        byte[] content = content("version " + versions.size());
        node.fetcher.has(A, content);
        versions.add(node.manifest.register(PATH, content, A));
        return versions.get(versions.size() - 1);
    }

    private void duringTheNextFetch(Runnable action) {
        node.fetcher.hook = () -> {
            node.fetcher.hook = () -> {};
            action.run();
        };
    }

    private void cutOff() {
        List.of(A, B)
                .forEach(peer -> node.fetcher.always(
                        peer,
                        ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "cut off"))));
    }

    @Test
    void aVersionReplacedDuringItsFetchIsPublishedAndThenTheNewestVersionIsFetched() {
        FileEntry first = replace();
        duringTheNextFetch(() -> {
            node.puller.pause();
            replace();
            replace();
        });
        node.run();
        node.assertHere(first);

        node.puller.resume();
        node.run();

        node.assertHere(versions.get(2));
        assertThat(node.fetcher.asked).extracting(ScriptedFetcher.Asked::entry).containsExactly(first, versions.get(2));
    }

    @Test
    void aDeleteEndsTheFetchOfAReplacedVersion() {
        replace();
        duringTheNextFetch(() -> {
            replace();
            node.manifest.delete(PATH);
            cutOff();
        });

        node.run();

        node.assertNotHere(PATH);
        assertThat(node.switches).isEmpty();
        assertThat(node.count("missing")).isZero();
    }

    @Test
    void aDeleteEndsTheFetchAlthoughThePathIsPutAgainAtOnce() {
        replace();
        duringTheNextFetch(() -> {
            node.puller.pause();
            replace();
            node.manifest.delete(PATH);
            replace();
        });

        node.run();

        node.assertNotHere(PATH);
    }

    @Test
    void aLateFetchDoesNotOverwriteANewerVersionThatRestoredThePreviousContent() {
        replace();
        node.run();
        replace();
        duringTheNextFetch(() -> {
            node.puller.pause();
            versions.add(node.manifest.register(PATH, content("version 0"), A));
            replace();
        });

        node.run();

        node.assertHere(versions.get(2));
    }

    @Test
    void aFetchedVersionIsDroppedIfItsPathIsDeletedJustBeforePublication() {
        replace();
        duringTheNextFetch(() -> {
            node.puller.pause();
            replace();
        });
        node.files.hook = call -> {
            if (call.equals("change")) {
                node.files.hook = other -> {};
                node.manifest.delete(PATH);
                replace();
            }
        };

        node.run();

        assertThat(versions).hasSize(3);
        assertThat(node.switches).isEmpty();
    }

    @Test
    void aChangeStaysAtomicWhileTheFetchOfAReplacedVersionUsesTheDiskSpaceItNeeds() {
        try (OneNode full = new OneNode(settings -> settings, new MemoryDisk(8 << 20)).started()) {
            byte[] old = content("x".repeat(5 << 20));
            byte[] next = content("y".repeat(5 << 20));
            List.of(content("part"), old, next).forEach(bytes -> full.fetcher.has(A, bytes));
            FileEntry part = full.manifest.register(FilePath.of("part"), content("part"), A);
            full.run();
            full.fetcher.hook = () -> {
                full.fetcher.hook = () -> {};
                full.manifest.change(List.of(PATH.value()), next, A, List.of(part.path()));
                full.advance(Duration.ofSeconds(5));
            };

            full.manifest.register(PATH, old, A);
            full.advance(Duration.ofMinutes(1));

            assertThat(full.switches).containsExactly("+[part] -[]", "+[" + PATH + "] -[part]");
        }
    }

    @Test
    void aReplacedVersionThatNoMemberHasIsDroppedInFavorOfTheNewerVersion() {
        FileEntry lost = replace();
        duringTheNextFetch(() -> {
            node.puller.pause();
            node.fetcher.lose(A, content("version 0"));
            replace();
        });

        node.run();

        assertThat(node.fetcher.asked).extracting(ScriptedFetcher.Asked::entry).containsOnly(lost);
        assertThat(node.puller.awaited(PATH)).containsExactly(versions.get(1));
        assertThat(node.count("missing")).isOne();
    }

    @Test
    void theAgeOfAMissingFileIsNotResetByNewerVersions() {
        cutOff();
        for (int i = 0; i < 10; i++) {
            replace();
            node.advance(Duration.ofSeconds(3));
        }
        assertThat(node.count("oldest_missing_age_ms")).isEqualTo(30_000);

        node.fetcher.heal(A);
        replace();
        node.run();

        assertThat(node.count("oldest_missing_age_ms")).isZero();
    }

    @Test
    void aNewerVersionInheritsTheQueuePositionOfTheVersionItReplaces() {
        node.puller.pause();
        replace();
        node.fetcher.has(A, content("other"));
        FileEntry other = node.manifest.register(FilePath.of("other"), content("other"), A);
        FileEntry newest = replace();

        node.puller.resume();
        node.run();

        assertThat(node.fetcher.asked).extracting(ScriptedFetcher.Asked::entry).containsExactly(newest, other);
    }
}
