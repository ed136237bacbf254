package io.filereplication.setup;

import static org.apache.ratis.server.RaftServerConfigKeys.Log.PURGE_UPTO_SNAPSHOT_INDEX_KEY;
import static org.apache.ratis.server.RaftServerConfigKeys.Snapshot.AUTO_TRIGGER_ENABLED_KEY;

import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;

/**
 * A state machine of the server, and its rule.
 *
 * @param machine the object that Ratis calls, which is the plugin's wrapper if the plugin ships its snapshots
 */
public record ServedStateMachine(StateMachine machine, RaftProperties properties) implements Rules.Facts {
    /** Ratis closes a group unless its state machine is {@code PAUSED} when a snapshot has arrived. */
    void canInstallSnapshots(Findings findings) {
        boolean purges = properties.getBoolean(AUTO_TRIGGER_ENABLED_KEY, false)
                || properties.getBoolean(PURGE_UPTO_SNAPSHOT_INDEX_KEY, false);
        if (purges && !isInherited(machine, "takeSnapshot") && isInherited(machine, "pause")) {
            findings.doubt(machine.getClass().getName() + " takes snapshots but has no pause(), and this server purges"
                    + " its logs. Ratis will close the group on a member that needs a snapshot: implement pause() and"
                    + " reinitialize(), or call shipSnapshots() on the plugin's builder. If no log has been purged"
                    + " yet, you can also replace applyRecommended with applyRecommendedExceptSnapshots");
        }
    }

    /** Returns true if the object has Ratis's default implementation of the method. */
    public static boolean isInherited(Object target, String method, Class<?>... parameters) {
        try {
            Class<?> declaring = target.getClass().getMethod(method, parameters).getDeclaringClass();
            return declaring == BaseStateMachine.class || declaring == StateMachine.FollowerEventApi.class;
        } catch (NoSuchMethodException e) {
            throw new IllegalStateException("This version of Ratis has no method " + method, e);
        }
    }
}
