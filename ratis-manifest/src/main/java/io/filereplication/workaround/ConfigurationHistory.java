package io.filereplication.workaround;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;

/**
 * Reads the earlier configurations of a group. Ratis reports them only to the group's state machine, and a poll misses
 * those that last a few milliseconds.
 */
public final class ConfigurationHistory {
    private ConfigurationHistory() {}

    /**
     * Returns the configurations that the server has loaded or received, the oldest first. Works after the group is
     * closed. Returns none if this version of Ratis has other fields.
     */
    public static List<RaftConfiguration> of(RaftServer.Division division) {
        List<RaftConfiguration> history = new ArrayList<>();
        PrivateAccess.CONFIGURATION_HISTORY.use(division, ratis -> {
            Object owner = ratis.call(ratis.call(division, "state"), "configurationManager");
            synchronized (owner) {
                Map<?, ?> byIndex = (Map<?, ?>) ratis.call(owner, "configurations");
                byIndex.values().forEach(configuration -> history.add((RaftConfiguration) configuration));
            }
        });
        return history;
    }
}
