package io.filereplication.setup;

import org.apache.ratis.protocol.RaftGroupId;

/**
 * A group whose state machine is not from the plugin's registry, and its rule.
 *
 * @param mayBeIntended true if the application uses the registry for other groups only
 */
public record ForeignStateMachine(RaftGroupId group, Need need, boolean mayBeIntended) implements Rules.Facts {
    static final String USE_REGISTRY = "call setStateMachineRegistry(plugin.registry(id -> yours)) or"
            + " setStateMachine(plugin.wrap(groupId, yours)) on the RaftServer.Builder";

    /** The part of the plugin that the group depends on. */
    public enum Need {
        MANIFEST,
        SNAPSHOTS,
        FILES_BESIDE
    }

    void explain(Findings findings) {
        String foreign = "The state machine of group " + group + " is not from the plugin, so its members get no ";
        switch (need) {
            case MANIFEST ->
                findings.mistake(foreign + "files: " + USE_REGISTRY
                        + ". If that is your own group, call addGroupBeside instead of addGroup");
            case SNAPSHOTS -> findings.add(!mayBeIntended, foreign + "snapshots: " + USE_REGISTRY);
            case FILES_BESIDE ->
                findings.mistake(
                        "The server does not use the plugin's registry for all groups, so it may give the files beside "
                                + group
                                + " to your state machine: call setStateMachineRegistry(plugin.registry(id -> yours)) on the"
                                + " RaftServer.Builder");
        }
    }
}
