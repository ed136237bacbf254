package io.filereplication.workaround;

import java.io.IOException;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.util.LifeCycle;

/** A state machine without a state, which loads the snapshots of {@link PlayedPeers}. */
class LoadingMachine extends BaseStateMachine {
    private final SimpleStateMachineStorage storage = new SimpleStateMachineStorage();
    private final Runnable afterLoad;

    LoadingMachine() {
        this(() -> {});
    }

    LoadingMachine(Runnable afterLoad) {
        this.afterLoad = afterLoad;
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId id, RaftStorage raft) throws IOException {
        super.initialize(server, id, raft);
        storage.init(raft);
        SnapshotInfo stored = storage.loadLatestSnapshot();
        if (stored != null) {
            setLastAppliedTermIndex(stored.getTermIndex());
        }
        getLifeCycle().startAndTransition(() -> {});
    }

    @Override
    public void pause() {
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    @Override
    public void reinitialize() {
        setLastAppliedTermIndex(storage.loadLatestSnapshot().getTermIndex());
        afterLoad.run();
        getLifeCycle().startAndTransition(() -> {});
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return storage;
    }
}
