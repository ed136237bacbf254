package io.filereplication.shipping;

import static org.apache.ratis.server.RaftServerConfigKeys.Log.Appender.INSTALL_SNAPSHOT_ENABLED_KEY;

import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.StateMachine.FollowerEventApi;

/**
 * Recognizes an application that transfers its snapshots itself: it has switched Ratis's transfer off, and its state
 * machine implements {@code notifyInstallSnapshotFromLeader} with more than a log line. The files that such a state
 * machine names may be only a marker, so they must not be installed.
 *
 * <p>The plugin switches the same setting off, in properties that may be copied or used for the next server. It
 * therefore writes a reference to another key, which Ratis resolves to {@code false}. A value that the application sets
 * at any time replaces the reference.
 */
public final class OwnTransfer {
    private static final String PLUGINS_KEY = INSTALL_SNAPSHOT_ENABLED_KEY + ".with-file-replication";
    private static final String REFERENCE = "${" + PLUGINS_KEY + "}";

    private OwnTransfer() {}

    /** Switches Ratis's transfer off, unless the application has done so. */
    public static void switchOffRatis(RaftProperties properties) {
        if (isRatisOn(properties)) {
            properties.setBoolean(PLUGINS_KEY, false);
            properties.set(INSTALL_SNAPSHOT_ENABLED_KEY, REFERENCE);
        }
    }

    /** Returns true if Ratis would leave the transfer to this state machine without the plugin. */
    public static boolean isInCharge(StateMachine machine, RaftProperties properties) {
        return !isRatisOn(properties)
                && !REFERENCE.equals(properties.getRaw(INSTALL_SNAPSHOT_ENABLED_KEY))
                && handlesNotifications(machine);
    }

    /** Returns true if Ratis transfers the snapshots. Does not log the setting, as Ratis's getter would. */
    public static boolean isRatisOn(RaftProperties properties) {
        return properties.getBoolean(
                INSTALL_SNAPSHOT_ENABLED_KEY, RaftServerConfigKeys.Log.Appender.INSTALL_SNAPSHOT_ENABLED_DEFAULT);
    }

    private static boolean handlesNotifications(StateMachine machine) {
        FollowerEventApi events = machine.followerEvent();
        // Null if the state machine creates its handler in initialize().
        return events == null || !IdleHandler.isIdle(events.getClass());
    }
}
