package io.filereplication.status;

import java.time.Duration;
import java.util.List;
import java.util.Map;

/** Parts of a status for tests that are not about them. */
public final class SampleProcess {
    public static final NodeStatus.Trash EMPTY_TRASH = new NodeStatus.Trash(0, 0, 0, 1 << 20, 0);

    public static final NodeStatus.ProcessStatus IDLE =
            new NodeStatus.ProcessStatus("", Duration.ZERO, 0, 0, Map.of(), List.of(), EMPTY_TRASH);

    private SampleProcess() {}
}
