package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.delete;
import static io.filereplication.manifest.ManifestFixture.put;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.manifest.Manifest.Listing;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** A listing is the manifest at one log index, although entries are applied while it is read. */
class ManifestListingTest {
    private final ManifestFixture log = new ManifestFixture();

    @Test
    void aListingHasTheEntriesWithItsPrefix() {
        log.apply(put("a/1", "x").put("a/2", "x").put("b", "x"));

        Listing listing = log.manifest.list("a/");

        assertThat(listing.index()).isEqualTo(log.manifest.appliedIndex());
        assertThat(listing.entries())
                .isEqualTo(log.manifest.page("a/", null, 10))
                .hasSize(2);
    }

    @Test
    void everyListingEqualsTheManifestAtItsIndexWhileFilesMove() {
        for (int i = 0; i < 200; i++) {
            log.apply(put("m/" + i, "stays"));
        }
        log.apply(put("a", "moves"));
        Map<Long, List<FileEntry>> states = new HashMap<>();
        states.put(log.manifest.appliedIndex(), ManifestFixture.all(log.manifest));
        AtomicInteger moves = new AtomicInteger();
        CompletableFuture<List<Listing>> reading = CompletableFuture.supplyAsync(() -> {
            List<Listing> listings = new ArrayList<>();
            while (moves.get() < 2_000 && listings.size() < 20_000) {
                listings.add(log.manifest.list(""));
            }
            return listings;
        });

        while (moves.incrementAndGet() <= 2_000) {
            boolean isForward = moves.get() % 2 == 1;
            log.applyAll(put(isForward ? "z" : "a", "moves"), delete(isForward ? "a" : "z"));
            states.put(log.manifest.appliedIndex(), ManifestFixture.all(log.manifest));
        }

        assertThat(reading.join().stream().filter(listing -> !listing.entries().equals(states.get(listing.index()))))
                .isEmpty();
    }
}
