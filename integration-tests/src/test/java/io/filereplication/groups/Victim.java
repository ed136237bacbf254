package io.filereplication.groups;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.grpc.server.GrpcServicesImpl;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.jspecify.annotations.Nullable;

/**
 * A server in a process of its own, which halts at an entry of a change of members. It halts before it sends or
 * receives its next request, without any cleanup.
 */
final class Victim {
    /** The exit code after a halt at the entry. */
    static final int HALTED = 77;

    private static final long POLL_MILLIS = 5;

    private final RaftServer server;
    private final RaftGroupId group;
    private final long firstIndex;
    private final boolean awaitsCommit;

    private RaftServer.@Nullable Division division;
    private int entriesLeft;
    private long lastIndex = RaftLog.INVALID_LOG_INDEX;
    private boolean wasJoint;

    private Victim(RaftServer server, String[] order) {
        this.server = server;
        group = RaftGroupId.valueOf(UUID.fromString(order[0]));
        firstIndex = Long.parseLong(order[1]);
        entriesLeft = Integer.parseInt(order[2]);
        awaitsCommit = Boolean.parseBoolean(order[3]);
    }

    /** Returns the line of input that makes the process halt at this entry, counted from {@code firstIndex} on. */
    static String order(RaftGroupId group, long firstIndex, int entry, boolean awaitsCommit) {
        return group.getUuid() + " " + firstIndex + " " + entry + " " + awaitsCommit;
    }

    /** The arguments are those of {@link MultiGroupServer#fork}. The process also ends with its input. */
    public static void main(String[] arguments) throws IOException {
        MultiGroupServer own = new MultiGroupServer(
                Integer.parseInt(arguments[0]),
                Path.of(arguments[1]),
                MultiGroupServer.Habits.of(Long.parseLong(arguments[2]), Boolean.parseBoolean(arguments[3]), true),
                Integer.parseInt(arguments[4]),
                Integer.parseInt(arguments[5]));
        own.start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String order = input.readLine(); order != null; order = input.readLine()) {
            RaftServer server =
                    own.withFiles() == null ? own.raft() : own.withFiles().server();
            new Victim(server, order.split(" ", -1)).watch();
        }
        Runtime.getRuntime().halt(1);
    }

    private void watch() {
        for (String point : List.of("RaftServerImpl.appendEntries", GrpcServicesImpl.GRPC_SEND_SERVER_REQUEST)) {
            CodeInjectionForTesting.put(point, (self, peer, arguments) -> {
                haltIfDue(Stream.of(arguments).anyMatch(this::bringsNextConfiguration));
                return true;
            });
        }
        var _ = Executors.newSingleThreadScheduledExecutor()
                .scheduleWithFixedDelay(this::poll, 0, POLL_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** The group may start later, and a server that has left it gets no further request. */
    private void poll() {
        try {
            RaftServer.Division found = server.getDivision(group);
            synchronized (this) {
                division = found.getInfo().getCurrentRole() == null ? null : found;
            }
        } catch (IOException e) {
            // The server does not have the group now.
        }
        haltIfDue(false);
    }

    /** A follower may learn that the joint configuration is committed only from the request with the final one. */
    private boolean bringsNextConfiguration(Object message) {
        return message instanceof AppendEntriesRequestProto request
                && request.getServerRequest().getRaftGroupId().getId().equals(group.toByteString())
                && request.getServerRequest().getReplyId().equals(server.getId().toByteString())
                && request.getEntriesList().stream().anyMatch(LogEntryProto::hasConfigurationEntry);
    }

    private synchronized void haltIfDue(boolean isCommitted) {
        if (division == null) {
            return;
        }
        RaftConfiguration configuration = division.getRaftConf();
        long index = configuration.getLogEntryIndex();
        if (entriesLeft > 0 && index >= firstIndex && index > lastIndex) {
            // Each new leader also appends a configuration.
            boolean isJoint = !configuration.getPreviousPeers().isEmpty();
            entriesLeft -= isJoint || wasJoint ? 1 : 0;
            wasJoint = isJoint;
            lastIndex = index;
        }
        RaftLog log = division.getRaftLog();
        if (entriesLeft > 0 || (awaitsCommit && !isCommitted && log.getLastCommittedIndex() < lastIndex)) {
            return;
        }
        while (log.getFlushIndex() < lastIndex && log.isOpened()) {
            Thread.onSpinWait();
        }
        System.err.println(division.getMemberId() + " halts as "
                + division.getInfo().getCurrentRole() + " at " + lastIndex + " with " + configuration);
        Runtime.getRuntime().halt(HALTED);
    }
}
