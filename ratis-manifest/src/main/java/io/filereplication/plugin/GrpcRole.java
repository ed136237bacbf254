package io.filereplication.plugin;

import java.util.List;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;

/** The two services that a {@code RaftClient} calls. Each may have a port and TLS of its own. Otherwise it shares those of the server. */
enum GrpcRole {
    ADMIN(GrpcConfigKeys.Admin.HOST_KEY, GrpcConfigKeys.Admin.PORT_KEY, GrpcConfigKeys.Admin.TLS_CONF_PARAMETER),
    CLIENT(GrpcConfigKeys.Client.HOST_KEY, GrpcConfigKeys.Client.PORT_KEY, GrpcConfigKeys.Client.TLS_CONF_PARAMETER);

    final String hostKey;
    final String portKey;
    final String tlsKey;

    GrpcRole(String hostKey, String portKey, String tlsKey) {
        this.hostKey = hostKey;
        this.portKey = portKey;
        this.tlsKey = tlsKey;
    }

    /** Returns the port of this service, or 0 if the service shares {@code serverPort}. */
    int ownPort(RaftProperties properties, int serverPort) {
        int port = properties.getInt(portKey, 0);
        return port > 0 && port != serverPort ? port : 0;
    }

    /**
     * Returns a read-only view of a server's parameters for its clients of other members. Ratis's client uses the TLS of a role even if the
     * role shares the server's port, where the server's TLS applies.
     */
    static Parameters forClients(RaftProperties properties, Parameters ofServer) {
        int serverPort = GrpcConfigKeys.Server.port(properties);
        List<String> shared = Stream.of(values())
                .filter(role -> role.ownPort(properties, serverPort) == 0)
                .map(role -> role.tlsKey)
                .toList();
        return new Parameters() {
            @Override
            public <T> T get(String key, Class<T> type) {
                return ofServer.get(shared.contains(key) ? GrpcConfigKeys.Server.TLS_CONF_PARAMETER : key, type);
            }
        };
    }
}
