package io.filereplication.wire;

/** Counts the proven sessions of a server. */
public final class ProvenSessions {
    private ProvenSessions() {}

    public static int of(ServerSessions server) {
        return server.provenByNode().values().stream()
                .mapToInt(Integer::intValue)
                .sum();
    }
}
