package io.filereplication.workaround;

import io.filereplication.time.Scheduler;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.io.netty.util.NetUtil;

/** Answers the lookups of {@link HostNames} from a table. */
public final class FakeNameServer implements HostNames.Resolver {
    private final Map<String, List<InetAddress>> hosts = new ConcurrentHashMap<>();
    private volatile Runnable beforeReply = () -> {};

    /** Returns names that look each host up at its first use, on the caller's thread. */
    public HostNames newNames(Scheduler scheduler) {
        return new HostNames("test", scheduler, Runnable::run, this);
    }

    /** Without addresses, the lookups of {@code host} fail. */
    public void set(String host, String... addresses) {
        hosts.put(host, Stream.of(addresses).map(FakeNameServer::ip).toList());
    }

    void beforeReply(Runnable action) {
        beforeReply = action;
    }

    @Override
    public InetAddress[] resolve(String host) throws UnknownHostException {
        beforeReply.run();
        List<InetAddress> known = hosts.getOrDefault(host, List.of());
        if (known.isEmpty()) {
            throw new UnknownHostException(host + ": Name or service not known");
        }
        return known.toArray(InetAddress[]::new);
    }

    static InetAddress ip(String address) {
        return NetUtil.createInetAddressFromIpAddressString(address);
    }
}
