package io.filereplication.cli.console;

import io.filereplication.node.control.proto.ControlProtocol.ProgressProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;

/** Shows the progress of long work: a bar on a terminal, otherwise a line every few seconds. */
public interface Progress extends AutoCloseable {
    /** Shows nothing. */
    Progress NONE = (task, done, total, bytes) -> {};

    /**
     * Shows that {@code done} of {@code total} (0: unknown) is finished in {@code task}. {@code bytes} is true for
     * bytes and false for files.
     */
    void show(String task, long done, long total, boolean bytes);

    default void show(ProgressProto progress) {
        show(progress.getTask(), progress.getDone(), progress.getTotal(), progress.getBytes());
    }

    /** Shows a reply that is a notice or a report of progress. */
    default void show(ReplyProto reply, Streams streams) {
        if (reply.hasNotice()) {
            streams.notice(reply.getNotice());
        } else {
            show(reply.getProgress());
        }
    }

    @Override
    default void close() {}
}
