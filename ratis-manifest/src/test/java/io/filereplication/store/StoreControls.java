package io.filereplication.store;

import io.filereplication.time.Scheduler;

/** Lets the simulation reach the parts of a store that only a large load would reach. */
public final class StoreControls {
    private StoreControls() {}

    /** From now on, even a single changed directory is fsynced without the store's lock. */
    public static void syncEachDirectoryAhead(Store store, Scheduler scheduler) {
        store.parts.journal().directories.start(scheduler, 0);
    }

    /** Acts as if the journal had reached its size limit. */
    public static void makeCompactionDue(Store store) {
        store.parts.journal().renewSoon();
    }

    /** A bug: fsyncs and forgets the directory even if the switch that changes it is still running. */
    public static void forgetTooEarly(Store store, String directory) {
        store.parts.journal().directories.syncAndForget(directory, Long.MAX_VALUE);
    }
}
