package io.filereplication.plugin;

import io.filereplication.Problem;
import io.filereplication.metrics.SnapshotMetrics.Numbers;
import io.filereplication.workaround.InstallSettingMismatch;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroupId;

/** Reports the snapshot transfers of a server in the status and the metrics of its groups. Never blocks. */
record SnapshotReport(SnapshotShipping shipping, OnDemandShipping onDemand, InstallSettingMismatch mismatch) {
    /**
     * Returns the source of a group's numbers. Its counters never decrease, even when Ratis closes the state machine.
     */
    Supplier<Numbers> numbers(RaftGroupId group) {
        AtomicReference<Numbers> last = new AtomicReference<>(Numbers.NONE);
        return () -> last.accumulateAndGet(
                transfer(group).map(GroupTransfer::numbers).orElse(Numbers.NONE), SnapshotReport::keepCounters);
    }

    /** A closed state machine has no numbers any more, but a counter must not go back. */
    private static Numbers keepCounters(Numbers before, Numbers now) {
        return new Numbers(
                now.missingBytes(),
                now.remainingSeconds(),
                Math.max(before.receivedBytes(), now.receivedBytes()),
                Math.max(before.sentBytes(), now.sentBytes()),
                Math.max(before.installations(), now.installations()));
    }

    List<Problem> problems(RaftGroupId group) {
        Optional<Problem> download = transfer(group)
                .flatMap(GroupTransfer::download)
                .map(progress -> Problem.Code.CATCHING_UP.problem("This node " + progress));
        return Stream.of(download, shipping.missingGate(group), mismatch.problem(group))
                .flatMap(Optional::stream)
                .toList();
    }

    /** Empty for a group whose snapshots Ratis transfers. */
    private Optional<GroupTransfer> transfer(RaftGroupId group) {
        GroupTransfer transfer = shipping.state(group);
        return Optional.ofNullable(transfer == null ? onDemand.state(group) : transfer);
    }
}
