package io.filereplication.snapshots;

import io.filereplication.cluster.Jvm;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.UUID;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;

/**
 * A main class for a member in a process of its own, which ends without any clean-up when its state machine reaches a
 * step of an installation: {@code MemberProcess DIRECTORY STEP NUMBER BANDWIDTH GROUP SELF PEER...}. Instead of a step,
 * there can be a number of milliseconds of the download. A peer is {@code id,raft-address,stream-address}.
 */
public final class MemberProcess {
    /** Exit code of a process that has reached its step. */
    static final int REACHED = 9;

    /** Exit code of a process that has applied a number beyond {@code NUMBER} before its step. */
    static final int CAUGHT_UP = 8;

    private MemberProcess() {}

    /** The command for a JVM whose standard output has only the lines of its program. */
    static List<String> java() {
        return Jvm.command(
                "-Xmx300m",
                "-XX:+DisplayVMOutputToStderr",
                "-Xlog:disable",
                "-XX:+UnlockDiagnosticVMOptions",
                "-XX:-BytecodeVerificationRemote");
    }

    /**
     * Returns true if the server runs or the process has ended. Earlier writes would only slow down the start of its
     * JVM.
     */
    static boolean hasStarted(Process process) throws IOException {
        return !process.isAlive() || process.getInputStream().available() > 0;
    }

    public static void main(String[] args) throws Exception {
        String last = args[1];
        RaftGroupId group = RaftGroupId.valueOf(UUID.fromString(args[4]));
        List<RaftPeer> peers = new ArrayList<>();
        for (String peer : List.of(args).subList(6, args.length)) {
            peers.add(parse(peer));
        }
        SnapshotMember member = new SnapshotMember(parse(args[5]), Path.of(args[0]), SnapshotCluster.settings());
        member.store = SnapshotCluster.DEFAULT_STORE;
        member.limitDownloads(OptionalLong.of(Long.parseLong(args[3])));
        member.controls.steps = step -> {
            boolean isNew = !step.equals("apply") || member.installed(group) > 0;
            if (step.equals(last) && isNew) {
                Runtime.getRuntime().halt(REACHED);
            } else if (member.state(group).last() > Long.parseLong(args[2])) {
                Runtime.getRuntime().halt(CAUGHT_UP);
            }
        };
        member.start(RaftGroup.valueOf(group, peers));
        System.out.println("started");
        if (last.matches("\\d+")) {
            long begun = System.nanoTime();
            while (!member.needsSnapshot(group) && System.nanoTime() - begun < SnapshotCluster.TIMEOUT.toNanos()) {
                Thread.sleep(10);
            }
            Thread.sleep(Long.parseLong(last));
            Runtime.getRuntime().halt(REACHED);
        }
        // Ends with the test, or when the test kills it.
        while (System.in.read() >= 0) {}
        Runtime.getRuntime().halt(1);
    }

    static String format(RaftPeer peer) {
        return peer.getId() + "," + peer.getAddress() + "," + peer.getDataStreamAddress();
    }

    static RaftPeer parse(String text) {
        String[] parts = text.split(",", -1);
        return RaftPeer.newBuilder()
                .setId(parts[0])
                .setAddress(parts[1])
                .setDataStreamAddress(parts[2])
                .build();
    }
}
