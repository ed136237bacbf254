package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.ReplicationFilter;
import io.filereplication.log.NodeLog;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Decides which files this node should have. Thread-safe. Runs the application's filter, also on the apply thread. */
record Selection(PullerConfig config, NodeLog log) {
    private static final Logger LOG = LoggerFactory.getLogger(Selection.class);

    /** Returns true if the filter wants the file, this node wrote it, or it is hidden. */
    boolean wants(FileEntry entry) {
        try {
            // This node's own files bypass the filter: such a file may be the only copy, and its put completes only
            // when it is published here.
            return isOwn(entry) || entry.path().isHidden() || config.filter().wants(entry.path(), entry.attributes());
        } catch (Throwable e) { // an error would end the apply thread, and the server with it
            log.error(LOG, "the filter failed for {}, so this node pulls the file", entry.version(), e);
            return true;
        }
    }

    /**
     * Returns true if the filter can be applied to an unfinished upload. It cannot if the upload has no attributes yet,
     * because they may be set at its end.
     */
    boolean canJudge(FileEntry upload) {
        return config.filter().equals(ReplicationFilter.ALL)
                || upload.path().isHidden()
                || !upload.attributes().asMap().isEmpty();
    }

    boolean isOwn(FileEntry entry) {
        return entry.originNodeId().equals(config.selfNodeId());
    }
}
