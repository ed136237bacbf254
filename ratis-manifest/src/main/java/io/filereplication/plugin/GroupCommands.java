package io.filereplication.plugin;

import io.filereplication.CommandPort;
import io.filereplication.client.GroupFiles;
import io.filereplication.ids.RaftIds;
import io.filereplication.serve.FileServer;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.ratis.protocol.RaftPeerId;

/** Connects the program's {@code OneWriter}s to the data port: to that of the leader, and to that of this node. */
final class GroupCommands implements CommandPort {
    private final GroupContext context;
    private final GroupFiles files;
    private final Map<String, Receiver> receivers = new ConcurrentHashMap<>();

    GroupCommands(GroupContext context, GroupFiles files) {
        this.context = context;
        this.files = files;
        files.fileServer.passCommandsTo(this::receive, context.newScheduler("commands", FileServer.MAX_COMMANDS));
    }

    @Override
    public void addReceiver(String instance, String prefix, Receiver receiver) {
        receivers.put(prefix, receiver);
    }

    @Override
    public void removeReceiver(String instance, String prefix, Receiver receiver) {
        receivers.remove(prefix, receiver);
    }

    @Override
    public Reply send(Command command) throws InterruptedException {
        RaftPeerId leader = context.leader();
        if (leader == null || RaftIds.nodeId(leader).equals(context.self())) {
            return Reply.of(Outcome.NOT_APPLIED, context.self() + " knows no leader");
        }
        return files.fetcher.send(RaftIds.nodeId(leader), command, () -> leader.equals(context.leader()));
    }

    private Reply receive(Command command, KeepAlive keepAlive) throws IOException, InterruptedException {
        Receiver receiver = receivers.get(command.prefix());
        return receiver == null
                ? Reply.noWriter(context.self(), command.prefix())
                : receiver.receive(command, keepAlive);
    }
}
