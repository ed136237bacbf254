package io.filereplication.operator;

import io.filereplication.cluster.FaultyProxy;
import io.filereplication.cluster.FaultyProxy.Outage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * A {@link FaultyProxy} for each directed link between two machines. A cut lasts until {@link #mend}, and cuts may
 * overlap. Thread-safe.
 */
final class ProxyNetwork implements AutoCloseable {
    private final Map<Link, FaultyProxy> proxies = new HashMap<>();
    private final List<Cut> cuts = new ArrayList<>();

    /** The connections that machine {@code from} opens to one port of machine {@code to}. */
    record Link(int from, int to, boolean isForFiles) {}

    record Cut(Outage outage, Predicate<Link> links) {}

    /** Returns the address of the link's proxy, which forwards to {@code target}. */
    synchronized String address(Link link, String target) {
        FaultyProxy proxy = proxies.computeIfAbsent(link, unused -> listen(target));
        update(link, proxy);
        return proxy.address();
    }

    private static FaultyProxy listen(String target) {
        try {
            return new FaultyProxy(target, false);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    synchronized Cut inject(Outage outage, Predicate<Link> links) {
        Cut cut = new Cut(outage, links);
        cuts.add(cut);
        proxies.forEach(this::update);
        return cut;
    }

    synchronized void mend(Cut cut) {
        cuts.remove(cut);
        proxies.forEach(this::update);
    }

    synchronized void mend() {
        cuts.clear();
        proxies.forEach(this::update);
    }

    private void update(Link link, FaultyProxy proxy) {
        proxy.setOutages(cuts.stream()
                .filter(cut -> cut.links().test(link))
                .map(Cut::outage)
                .collect(Collectors.toSet()));
    }

    @Override
    public synchronized void close() {
        proxies.values().forEach(FaultyProxy::close);
    }
}
