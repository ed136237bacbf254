package io.filereplication.node.command;

import io.filereplication.EmptiedTrash;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.client.LocalFileReplication;
import io.filereplication.client.TrashRequests;
import io.filereplication.disk.Names;
import io.filereplication.node.command.Conversation.DisconnectedException;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Place;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.EmptiedTrashProto;
import io.filereplication.node.control.proto.ControlProtocol.ListProto;
import io.filereplication.node.control.proto.ControlProtocol.MemberProto;
import io.filereplication.node.control.proto.ControlProtocol.MembersProto;
import io.filereplication.node.control.proto.ControlProtocol.PathsProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.StatusMessages;
import io.filereplication.trash.TrashLimits;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.Message;

/** Executes the requests of commands on one group of a node. Thread-safe. Blocks until a request is finished. */
final class Requests {
    private final ReplicatedGroup group;
    private final String groupName;
    private final Path storageRoot;
    private final ChangeRequest change;
    private final GetRequest get;
    private final VerifyRequest verify;
    private final CatchUpRequest catchUp;
    private final MembershipRequest membership;
    private final ViewRequest view;

    Requests(ReplicatedGroup group, String groupName, Path storageRoot) {
        this.group = group;
        this.groupName = groupName;
        this.storageRoot = storageRoot;
        this.change = new ChangeRequest(group);
        this.get = new GetRequest(group);
        this.verify = new VerifyRequest(group);
        this.catchUp = new CatchUpRequest(group);
        this.view = new ViewRequest(group);
        this.membership = new MembershipRequest(group);
    }

    /** Executes {@code request}. Sends all replies through {@code conversation}, except the last one, which is returned. */
    DoneProto execute(RequestProto request, Conversation conversation)
            throws CommandFailure, DisconnectedException, InterruptedException {
        if (hasUnknownField(request)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The node does not know that command or one of its options: use the command line of its build");
        }
        try {
            return switch (request.getCommandCase()) {
                case CHANGE -> change.execute(request.getChange(), conversation);
                case REGISTER -> new RegisterRequest(group).execute(request.getRegister(), conversation);
                case BACKUP -> new BackupRequest(group, storageRoot, conversation).execute(request.getBackup());
                case PLACE ->
                    Conversation.done(ExitCode.OK, Map.of("same", Place.isSameHere(request.getPlace()) ? 1L : 0L));
                case VERSIONS -> new RestoreRequests(group, conversation).versions(request.getVersions());
                case LACKING -> new RestoreRequests(group, conversation).lacking(request.getLacking());
                case RESTORE_BACKUP -> change.execute(request.getRestoreBackup(), conversation);
                case COPY -> change.execute(request.getCopy(), conversation);
                case INVENTORY ->
                    new CompareRequest(group, storageRoot).inventory(request.getInventory(), conversation);
                case HASH -> new CompareRequest(group, storageRoot).hash(request.getHash(), conversation);
                case EMPTY_TRASH -> emptyTrash(request.getEmptyTrash(), conversation);
                case LOSS -> loss(request.getLoss());
                case GET -> get.execute(request.getGet(), conversation);
                case GET_TREE -> get.tree(request.getGetTree(), conversation);
                case LIST -> list(request.getList(), conversation);
                case HOLDERS -> holders(request.getHolders(), conversation);
                case STATUS -> status(request.getStatus(), conversation);
                case VERIFY -> verify.execute(request.getVerify(), conversation);
                case CATCH_UP -> catchUp.execute(request.getCatchUp(), conversation);
                case ADD_MEMBER -> membership.add(request.getAddMember(), RaftPeerRole.FOLLOWER, conversation);
                case ADD_LISTENER -> membership.add(request.getAddListener(), RaftPeerRole.LISTENER, conversation);
                case REMOVE_MEMBER -> membership.remove(request.getRemoveMember(), conversation);
                case VIEW -> view.execute(request.getView(), conversation);
                case DELETED -> deleted(request.getDeleted().getPrefix(), conversation);
                case ENABLE_FORMAT ->
                    Conversation.done(ExitCode.OK, Map.of("format", (long) group.enableNewestFormat()));
                case COMMAND_NOT_SET -> throw new CommandFailure(ExitCode.USAGE, "The request has no command");
            };
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, String.valueOf(e.getMessage()), e);
        } catch (IOException | StorageException | ExecutionException e) {
            throw Failures.of(e);
        }
    }

    /** Returns true if {@code message}, or a message inside it, has a field that this build does not know. */
    static boolean hasUnknownField(Message message) {
        return !message.getUnknownFields().asMap().isEmpty()
                || message.getAllFields().values().stream()
                        .flatMap(value -> value instanceof List<?> values ? values.stream() : Stream.of(value))
                        .anyMatch(value -> value instanceof Message inside && hasUnknownField(inside));
    }

    private DoneProto list(ListProto request, Conversation conversation) throws DisconnectedException {
        if (!request.getPath().isEmpty()) {
            FileEntry entry =
                    group.files().get(FilePath.ofUtf8(request.getPath().toByteArray()));
            conversation.entries(entry == null ? List.of() : List.of(entry));
        } else {
            FilePath after = request.getAfter().isEmpty()
                    ? null
                    : FilePath.ofUtf8(request.getAfter().toByteArray());
            conversation.entries(group.manifest().page(request.getPrefix(), after, request.getLimit()));
        }
        return Conversation.done(ExitCode.OK, Map.of());
    }

    private DoneProto deleted(String prefix, Conversation conversation) throws DisconnectedException {
        conversation.deleted(((LocalFileReplication) group.files()).streamDeleted(prefix), group.manifest()::get);
        return Conversation.done(ExitCode.OK, Map.of());
    }

    private DoneProto emptyTrash(String path, Conversation conversation)
            throws DisconnectedException, InterruptedException {
        TrashRequests.Call call = ((LocalFileReplication) group.files()).beginEmptying(path);
        List<EmptiedTrash> results = call.poll();
        while (results == null) {
            conversation.progress("emptying the trash", 0, 0, false);
            conversation.pause();
            results = call.poll();
        }
        for (EmptiedTrash result : results) {
            conversation.reply(ReplyProto.newBuilder()
                    .setEmptied(EmptiedTrashProto.newBuilder()
                            .setMember(result.member().value())
                            .setOutcome(result.outcome().name())
                            .setReason(result.reason())
                            .setFiles(result.files())
                            .setBytes(result.bytes())
                            .setRemainingFiles(result.remainingFiles()))
                    .build());
        }
        boolean isComplete = results.stream().allMatch(EmptiedTrash::isComplete);
        return Conversation.done(isComplete ? ExitCode.OK : ExitCode.NOT_WELL, Map.of());
    }

    private DoneProto loss(PathsProto request) {
        LongSummaryStatistics counted = request.getPathsList().stream()
                .map(path -> group.manifest().get(FilePath.ofUtf8(path.toByteArray())))
                .filter(Objects::nonNull)
                .filter(entry -> !entry.path().isHidden() && !entry.path().startsWith(Names.S3_MARKERS))
                .collect(Collectors.summarizingLong(entry -> TrashLimits.countedBytes(entry.sizeBytes())));
        long maxBytes = ((LocalFileReplication) group.files()).trashMaxBytes();
        return Conversation.done(
                ExitCode.OK,
                Map.of("files", counted.getCount(), "counted_bytes", counted.getSum(), "max_bytes", maxBytes));
    }

    private DoneProto status(MembersProto request, Conversation conversation)
            throws DisconnectedException, ExecutionException, InterruptedException {
        if (request.getWaitMillis() == 0) {
            reply(
                    group.members().here().id(),
                    new MemberAnswer.Answered<>(group.members().here()),
                    StatusMessages::encode,
                    conversation);
        } else {
            replyAll(
                    group.members()
                            .nodes(Duration.ofMillis(request.getWaitMillis()))
                            .get(),
                    StatusMessages::encode,
                    conversation);
        }
        return Conversation.done(ExitCode.OK, Map.of()).toBuilder()
                .setGroup(groupName)
                .setGroupId(group.id().getUuid().toString())
                .build();
    }

    private DoneProto holders(MembersProto request, Conversation conversation)
            throws DisconnectedException, ExecutionException, InterruptedException {
        FilePath path = FilePath.ofUtf8(request.getPath().toByteArray());
        replyAll(
                group.members()
                        .file(path, Duration.ofMillis(request.getWaitMillis()))
                        .get(),
                StatusMessages::encode,
                conversation);
        return Conversation.done(ExitCode.OK, Map.of());
    }

    private static <T> void replyAll(
            Map<NodeId, MemberAnswer<T>> results, Function<T, ByteString> encode, Conversation conversation)
            throws DisconnectedException {
        for (Map.Entry<NodeId, MemberAnswer<T>> result : results.entrySet()) {
            reply(result.getKey(), result.getValue(), encode, conversation);
        }
    }

    private static <T> void reply(
            NodeId member, MemberAnswer<T> result, Function<T, ByteString> encode, Conversation conversation)
            throws DisconnectedException {
        MemberProto.Builder reply = MemberProto.newBuilder().setId(member.value());
        if (result instanceof MemberAnswer.Answered<T> answered) {
            reply.setStatus(encode.apply(answered.said()));
        } else if (result instanceof MemberAnswer.Silent<T> silent) {
            reply.setReason(silent.reason());
        }
        conversation.reply(ReplyProto.newBuilder().setMember(reply).build());
    }

    /** The prefix of log lines and of thread names. */
    @Override
    public String toString() {
        return group.toString();
    }
}
