package io.filereplication.simulation;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.store.LocalFiles;

/** The local files as the server of one node uses them, with an eye on what it has to tell its peers. */
final class CheckedServedFiles extends ForwardingFiles {
    private final SimulatedNode node;

    CheckedServedFiles(SimulatedNode node, LocalFiles files) {
        super(files);
        this.node = node;
    }

    /** Who waits for a copy that is known to be bad waits for nothing, and nobody learns that there is no other. */
    @Override
    public Opening open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException {
        boolean wasBad = node.hasFoundBad(path, sha256); // what is found out while the disk is slow comes too late
        boolean wasKept = wasBad && node.disk().ownNames("kept").contains(MemoryDisk.nameOf(path, sha256));
        Opening opening = super.open(path, sha256, sizeBytes);
        if (wasBad
                && node.hasFoundBad(path, sha256)
                && node.world().counts().fails(Check.BAD_COPY_IS_NOT_OFFERED, opening instanceof Opening.NotReady)
                && !node.world().counts().excuses(Excuse.KEPT_COPY_MAY_BE_INTACT, wasKept)) {
            node.world().checks().violated(node, path + " was hashed and is bad, and yet peers are told to ask again");
        }
        return opening;
    }
}
