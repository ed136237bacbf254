package io.filereplication.write;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.manifest.ApplyOutcome;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.InvalidProposalException;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.ManifestStoppedException;
import io.filereplication.manifest.Session;
import io.filereplication.time.Ticker;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.UUID;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * A simulated Raft log with a leader. The test decides whether a proposal succeeds, fails or gets lost. This node's
 * manifest applies each entry at once, unless {@link #isBehind} is set.
 */
public final class FakeLog implements Writer.Log {
    /** The fate of a proposal. */
    public enum Fate {
        ANSWERED,
        /** The proposal never reaches the log. */
        LOST,
        /** The entry is committed, but the answer is lost. */
        ANSWER_LOST,
        /** The writer gets no answer, and the entry is committed when the test calls {@link #deliver}. */
        DELAYED,
        /** The leader refuses the entry for good. */
        REFUSED,
        /** The leader's build does not understand the log, so the leader accepts no entries. */
        LEADER_STOPPED
    }

    public static final GroupId GROUP = GroupId.of("02511d47-d67c-49a3-9011-abb3109a44c1");

    /** This node's manifest. */
    public final Manifest manifest = new Manifest(GROUP, () -> this.time.nanoTime());

    /** The clock of that manifest. */
    public Ticker time = () -> 0;

    public final Manifest leader = new Manifest(GROUP);
    public final Deque<Fate> fates = new ArrayDeque<>();
    /** All proposals of this node, including lost ones. */
    public final List<ByteString> proposals = new ArrayList<>();

    public Fate otherwise = Fate.ANSWERED;
    public boolean hasLeader = true;
    /** Runs once during the next proposal. */
    public Runnable meanwhile = () -> {};
    /** Stops this node from applying log entries. */
    public boolean isBehind;
    /** True while this node's manifest applies an entry or loads a snapshot. */
    public boolean isApplying;

    /** The application's bytes from each change that took effect. */
    public final List<String> application = new ArrayList<>();

    private final Deque<ByteString> delayed = new ArrayDeque<>();
    private final List<ByteString> entries = new ArrayList<>();

    @Override
    public ByteString propose(ByteString entry) throws IOException {
        proposals.add(entry);
        Runnable now = meanwhile;
        meanwhile = () -> {};
        now.run();
        Fate fate = fates.isEmpty() ? otherwise : fates.remove();
        switch (fate) {
            case ANSWERED -> {
                return commit(entry);
            }
            case ANSWER_LOST -> {
                var _ = commit(entry);
            }
            case DELAYED -> delayed.add(entry);
            // Ratis's client throws the same exception.
            case REFUSED -> throw new StateMachineException("from the leader", new InvalidProposalException("no"));
            case LEADER_STOPPED ->
                throw new StateMachineException("from the leader", new ManifestStoppedException("too old"));
            case LOST -> {}
        }
        throw new IOException("lost on purpose");
    }

    @Override
    public boolean hasLeader() {
        return hasLeader;
    }

    /** Commits an entry of any node. Returns the leader's reply. */
    public ByteString commit(ByteString entry) {
        ApplyOutcome.Applied outcome = (ApplyOutcome.Applied) leader.apply(entries.size(), entry);
        outcome.application().forEach(bytes -> application.add(bytes.toStringUtf8()));
        entries.add(entry);
        catchUp();
        return outcome.reply();
    }

    /** Commits the oldest delayed proposal. */
    public void deliver() {
        var _ = commit(delayed.remove());
    }

    public int delayed() {
        return delayed.size();
    }

    /** Applies all committed entries on this node, unless {@link #isBehind} is set. */
    public void catchUp() {
        isApplying = true;
        while (!isBehind && manifest.appliedIndex() + 1 < entries.size()) {
            int next = (int) manifest.appliedIndex() + 1;
            var _ = manifest.apply(next, entries.get(next));
        }
        isApplying = false;
    }

    /** Loads the leader's snapshot on this node instead of the entries that it has not applied. */
    public void installSnapshot() throws IOException {
        ByteArrayOutputStream snapshot = new ByteArrayOutputStream();
        leader.writeSnapshot(snapshot);
        isApplying = true;
        manifest.loadSnapshot(new ByteArrayInputStream(snapshot.toByteArray()));
        isApplying = false;
    }

    /** Opens a session for a new process of {@code node}. */
    public void open(NodeId node) {
        Session present = leader.session(node);
        long replaced = present == null ? Session.NONE : present.epoch();
        var _ = commit(LogEntries.open(node, UUID.randomUUID(), replaced));
    }

    /** Commits a change of another node. */
    public void write(NodeId node, Change change) {
        write(node, List.of(LogEntries.encode(change)), 0);
    }

    /** Commits an entry of another node that ends the present round. */
    public void endRound(NodeId node) {
        write(node, List.of(), leader.round());
    }

    private void write(NodeId node, List<LogEntries.Encoded> changes, long endsRound) {
        if (leader.session(node) == null) {
            open(node);
        }
        Session session = leader.session(node);
        var _ = commit(LogEntries.changes(node, session.epoch(), session.sequence() + 1, changes, endsRound, 0));
    }

    /** Opens sessions for 1,000 other nodes, which removes all earlier sessions. */
    public void openThousandOthers() {
        for (int i = 0; i < 1_000; i++) {
            open(NodeId.of("other-" + i));
        }
    }

    /** A copy of this log for the next process of this node. That process has already applied all entries. */
    public FakeLog afterRestart() {
        FakeLog next = new FakeLog();
        entries.forEach(next::commit);
        return next;
    }
}
