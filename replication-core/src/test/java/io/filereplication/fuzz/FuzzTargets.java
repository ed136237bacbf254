package io.filereplication.fuzz;

import io.filereplication.store.StoreFuzz;
import io.filereplication.wire.WireFuzz;
import java.util.LinkedHashMap;
import java.util.Map;

/** All fuzz targets by name. The corpus of a target has the same name below {@code src/test/resources/fuzz}. */
public final class FuzzTargets {
    private FuzzTargets() {}

    /** Returns all targets. A target keeps no state between two runs. */
    public static Map<String, FuzzTarget> all() {
        Map<String, FuzzTarget> targets = new LinkedHashMap<>();
        targets.put("hello", WireFuzz::hello);
        targets.put("hello-answer", WireFuzz::helloAnswer);
        targets.put("request", WireFuzz::request);
        targets.put("request-items", WireFuzz::requestItems);
        targets.put("hold-request", WireFuzz::holdRequest);
        targets.put("snapshots", WireFuzz::snapshots);
        targets.put("answer", WireFuzz::answer);
        targets.put("authentic-answer", WireFuzz::authenticAnswer);
        targets.put("server", WireFuzz::server);
        targets.put("client", WireFuzz::client);
        targets.put("path", WireFuzz::path);
        targets.put("secrets", WireFuzz::secrets);
        targets.put("journal", StoreFuzz::journal);
        targets.put("digests", StoreFuzz::digests);
        return targets;
    }
}
