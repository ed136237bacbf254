package io.filereplication.recovery;

import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.Trees;
import io.filereplication.manifest.RaftDirectory;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.util.function.CheckedConsumer;

/**
 * Replaces the log in a group's Raft directory by one snapshot and a configuration of one voter:
 *
 * <pre>
 *   current/recovery/               gets the new sm/, raft-meta.conf and, last, raft-meta
 *   current/raft-meta               moves to before-recovery-INDEX/current/: this is the commit
 *   the journal                     gets the new history
 *   the old log and snapshots       move to before-recovery-INDEX/, also the shipped snapshots
 *   current/recovery/*              move into place, raft-meta last
 * </pre>
 *
 * <p>Ratis does not open a directory without {@code raft-meta}, so no build starts with a mixture. {@link #finish} can
 * be repeated after a crash at any step. The directory itself stays, with its lock and the node's id.
 */
final class LogReplacement {
    static final String CURRENT = "current";
    static final String CONFIGURATION = "raft-meta.conf";

    private static final String META = "raft-meta";
    private static final String SNAPSHOTS = "sm";
    /** Exists if the journal is to get the new history. */
    private static final String TRUST = "trust";

    private final Path directory;
    private final Path current;
    private final Path staged;
    private final Runnable afterStep;

    /** {@code afterStep} runs after each change of the disk; tests crash there. */
    LogReplacement(Path directory, Runnable afterStep) {
        this.directory = directory;
        this.current = directory.resolve(CURRENT);
        this.staged = current.resolve("recovery");
        this.afterStep = afterStep;
    }

    /** Returns true between the commit and the end of {@link #finish}. */
    boolean isUnfinished() {
        return Files.exists(staged.resolve(META)) && !Files.exists(current.resolve(META));
    }

    /** Returns true if a replacement has left files behind, before or after its commit. */
    boolean hasStagedFiles() {
        return Files.exists(staged);
    }

    /**
     * Deletes the staged files unless they are committed. Otherwise a later loss of {@code raft-meta} would look like
     * their commit.
     */
    void discard() throws IOException {
        // Unlike isUnfinished, this check throws after an error, which must not cost the committed files.
        if (hasStagedFiles() && (!Trees.exists(staged.resolve(META)) || Trees.exists(current.resolve(META)))) {
            Trees.delete(staged);
            DurableFiles.LOCAL.sync(current);
        }
    }

    /** The directory that gets the old log, if the new one begins at {@code index}. */
    Path aside(long index) {
        return directory.resolve("before-recovery-" + index);
    }

    /**
     * The directory that gets the old log of an unfinished replacement. Reads the index from the new configuration,
     * wherever it is by now.
     */
    Path lastAside() throws IOException {
        Path moved = current.resolve(CONFIGURATION);
        Path configuration = Files.exists(staged.resolve(CONFIGURATION)) ? staged.resolve(CONFIGURATION) : moved;
        return aside(LogEntryProto.parseFrom(Files.readAllBytes(configuration)).getIndex());
    }

    /** Deletes the files of a {@link #commit} that failed before its last step. */
    void abort(long index) throws IOException {
        discard();
        Files.deleteIfExists(aside(index).resolve(CURRENT));
        Files.deleteIfExists(aside(index));
    }

    /** Writes the new log beside the old one, and commits. */
    void commit(RaftPeer self, TermIndex at, boolean trustsFiles, CheckedConsumer<OutputStream, IOException> snapshot)
            throws IOException {
        Trees.delete(staged);
        Path snapshots = Files.createDirectories(staged.resolve(SNAPSHOTS));
        Path oldCurrent = Files.createDirectories(aside(at.getIndex()).resolve(CURRENT));
        write(snapshots.resolve("snapshot." + at.getTerm() + "_" + at.getIndex()), snapshot);
        write(staged.resolve(CONFIGURATION), configuration(self, at)::writeTo);
        if (trustsFiles) {
            Files.createFile(staged.resolve(TRUST));
        }
        Path meta = Files.writeString(staged.resolve(META + ".new"), "term=" + at.getTerm() + "\nvotedFor=\n");
        DurableFiles.LOCAL.syncAll(
                meta, snapshots, staged, current, aside(at.getIndex()), directory, directory.resolve(".."));
        move(meta, staged.resolve(META));
        if (Trees.exists(current.resolve(META))) {
            move(current.resolve(META), oldCurrent.resolve(META));
        }
    }

    private static LogEntryProto configuration(RaftPeer self, TermIndex at) {
        RaftPeer voter =
                RaftPeer.newBuilder(self).setStartupRole(RaftPeerRole.FOLLOWER).build();
        return LogEntryProto.newBuilder()
                .setTerm(at.getTerm())
                .setIndex(at.getIndex())
                .setConfigurationEntry(RaftConfigurationProto.newBuilder().addPeers(voter.getRaftPeerProto()))
                .build();
    }

    /**
     * Completes a committed replacement. {@code trust} gets the new snapshot, and writes its history into the journal.
     */
    void finish(CheckedConsumer<Path, IOException> trust) throws IOException {
        List<Path> snapshots = RaftDirectory.list(staged.resolve(SNAPSHOTS), "snapshot.*");
        if (!snapshots.isEmpty()) {
            if (Trees.exists(staged.resolve(TRUST))) {
                trust.accept(snapshots.get(0));
                afterStep.run();
            }
            moveOldLog(lastAside());
            move(staged.resolve(SNAPSHOTS), directory.resolve(SNAPSHOTS));
        }
        if (Trees.exists(staged.resolve(CONFIGURATION))) {
            move(staged.resolve(CONFIGURATION), current.resolve(CONFIGURATION));
        }
        move(staged.resolve(META), current.resolve(META));
        Trees.delete(staged);
    }

    private void moveOldLog(Path aside) throws IOException {
        Path oldCurrent = Files.createDirectories(aside.resolve(CURRENT));
        for (Path old : RaftDirectory.list(current, "*")) {
            if (!old.equals(staged)) {
                move(old, oldCurrent.resolve(String.valueOf(old.getFileName())));
            }
        }
        for (Path old : RaftDirectory.list(directory, "{sm,sm.tmp*,tmp,.filereplication}")) {
            move(old, aside.resolve(String.valueOf(old.getFileName())));
        }
    }

    private void write(Path file, CheckedConsumer<OutputStream, IOException> content) throws IOException {
        try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(file))) {
            content.accept(out);
        }
        DurableFiles.LOCAL.sync(file);
        afterStep.run();
    }

    private void move(Path from, Path to) throws IOException {
        DurableFiles.LOCAL.move(from, to);
        afterStep.run();
    }
}
