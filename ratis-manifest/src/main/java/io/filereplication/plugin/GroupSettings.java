package io.filereplication.plugin;

import io.filereplication.FileEvents;
import io.filereplication.PeerResolver;
import io.filereplication.ReplicationFilter;
import io.filereplication.manifest.Manifest;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/**
 * The settings of one group. Begin with {@link #of}. Later versions may add settings, and keep this constructor.
 *
 * @param group the Raft group whose log contains the manifest. For {@code addGroupBeside}, the application's own group
 * @param storageRoot directory for the group's files; must not overlap with another group's or with the Raft directory.
 *     A new one gets the mode 0700
 * @param filter selects the files that this node wants
 * @param events listener for changes of this node's files
 * @param resolver wraps the default order of peers, in which the origin comes first
 * @param addresses addresses of members; members that are missing here are found at the address in the group's
 *     configuration
 * @param copies number of voters that hold a file before it is registered; 0: a majority
 * @param manifest the manifest inside the application's own state machine; null: the plugin makes a state machine
 */
public record GroupSettings(
        RaftGroupId group,
        Path storageRoot,
        ReplicationFilter filter,
        FileEvents events,
        UnaryOperator<PeerResolver> resolver,
        Collection<RaftPeer> addresses,
        int copies,
        @Nullable Manifest manifest) {
    public GroupSettings {
        Objects.requireNonNull(group, "group");
        Objects.requireNonNull(storageRoot, "storageRoot");
        Objects.requireNonNull(filter, "filter");
        Objects.requireNonNull(events, "events");
        Objects.requireNonNull(resolver, "resolver");
        addresses = List.copyOf(addresses);
        if (copies < 0) {
            throw new IllegalArgumentException("copies is " + copies + ": set at least 1, or 0 for a majority");
        }
    }

    /** Defaults: all files, from the origin first, without a listener. */
    public static GroupSettings of(RaftGroupId group, Path storageRoot) {
        return new GroupSettings(
                group,
                storageRoot,
                ReplicationFilter.ALL,
                FileEvents.NONE,
                UnaryOperator.identity(),
                List.of(),
                0,
                null);
    }

    GroupSettings withGroup(RaftGroupId other) {
        return new GroupSettings(other, storageRoot, filter, events, resolver, addresses, copies, manifest);
    }

    /** Returns a copy with another filter. */
    public GroupSettings withFilter(ReplicationFilter wanted) {
        return new GroupSettings(group, storageRoot, wanted, events, resolver, addresses, copies, manifest);
    }

    /** Returns a copy with another listener. */
    public GroupSettings withEvents(FileEvents listener) {
        return new GroupSettings(group, storageRoot, filter, listener, resolver, addresses, copies, manifest);
    }

    /** Returns a copy with another order of peers. {@code made} gets the default resolver and may use it. */
    public GroupSettings withResolver(UnaryOperator<PeerResolver> made) {
        return new GroupSettings(group, storageRoot, filter, events, made, addresses, copies, manifest);
    }

    /**
     * Returns a copy with these addresses of members, which take precedence over those in the group's configuration.
     * Use this when members have moved.
     *
     * <p>A file group follows the ids and roles of the application's group, but not its Raft addresses or priorities,
     * because Ratis does not store a change of an address alone. Servers that you add after a move need this call too,
     * until a change of members has stored the new address.
     */
    public GroupSettings withAddresses(Collection<RaftPeer> members) {
        return new GroupSettings(group, storageRoot, filter, events, resolver, members, copies, manifest);
    }

    /**
     * Returns a copy with another default for {@code copies}: the number of voters that hold a file before it is
     * registered. With 1, a put is faster, but losing one disk can lose the file.
     */
    public GroupSettings withCopies(int least) {
        return new GroupSettings(group, storageRoot, filter, events, resolver, addresses, least, manifest);
    }

    /**
     * Returns a copy that uses a manifest inside the application's own state machine. {@link Manifest} lists the calls
     * that this state machine must make.
     *
     * <p>The plugin transfers the leadership of such a group only if the leader's manifest has stopped, so transfer it
     * yourself before a planned stop. The metrics {@code snapshot_index}, {@code snapshot_installed_index} and
     * {@code snapshot_failures} do not cover the snapshots that the application writes.
     *
     * <p><b>On a running cluster,</b> your old state machine would mistake the plugin's log entries for your own. The
     * plugin therefore writes its first entry only after every member has confirmed that it has a manifest.
     *
     * <ol>
     *   <li>Add the calls to your state machine. Existing snapshots need no conversion.
     *   <li>Restart one member after another with the new build, and do not enable TLS in the same rollout. Upgraded
     *       members send the others stale reads, which your old state machine may reject.
     *   <li>Do not wait for readiness between the restarts. Puts fail and {@code fullyCaughtUp()} is false until the
     *       last member has started.
     * </ol>
     *
     * <p>After that, no member can return to the old build. If a member is down for a long time, remove it from your
     * group, or see {@link ReplicatedGroup#forceFirstEntry}.
     */
    public GroupSettings withManifest(Manifest own) {
        return new GroupSettings(
                group, storageRoot, filter, events, resolver, addresses, copies, Objects.requireNonNull(own, "own"));
    }
}
