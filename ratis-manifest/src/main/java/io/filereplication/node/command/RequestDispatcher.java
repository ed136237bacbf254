package io.filereplication.node.command;

import io.filereplication.EmptiedTrash;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.client.TrashRequests;
import io.filereplication.disk.Names;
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
import java.io.UncheckedIOException;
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

/** Executes the requests of one command on one group of a node. Blocks until a request is finished. */
record RequestDispatcher(ReplicatedGroup group, String groupName, Path storageRoot, Conversation conversation) {

    /**
     * Executes {@code request}. Sends all replies through {@code conversation}, except the last one, which is returned.
     */
    DoneProto execute(RequestProto request) throws CommandFailure, InterruptedException {
        if (hasUnknownField(request)) {
            throw ExitCode.USAGE.because(
                    "The node does not know that command or one of its options: use the command line of its release");
        }
        try {
            return switch (request.getCommandCase()) {
                case CHANGE -> new ChangeRequest(group, conversation).execute(request.getChange());
                case REGISTER -> new RegisterRequest(group, conversation).execute(request.getRegister());
                case BACKUP -> new BackupRequest(group, storageRoot, conversation).execute(request.getBackup());
                case PLACE ->
                    Conversation.done(ExitCode.OK, Map.of("same", Place.isSameHere(request.getPlace()) ? 1L : 0L));
                case VERSIONS -> new RestoreRequests(group, conversation).versions(request.getVersions());
                case LACKING -> new RestoreRequests(group, conversation).lacking(request.getLacking());
                case WRITERS -> new RestoreRequests(group, conversation).writers(request.getWriters());
                case INVENTORY ->
                    new CompareRequest(group, storageRoot, conversation).inventory(request.getInventory());
                case HASH -> new CompareRequest(group, storageRoot, conversation).hash(request.getHash());
                case EMPTY_TRASH -> emptyTrash(request.getEmptyTrash());
                case LOSS -> loss(request.getLoss());
                case GET -> new GetRequest(group, conversation).execute(request.getGet());
                case GET_TREE -> new GetRequest(group, conversation).tree(request.getGetTree());
                case LIST -> list(request.getList());
                case HOLDERS -> holders(request.getHolders());
                case STATUS -> status(request.getStatus());
                case VERIFY -> new VerifyRequest(group, conversation, request.getVerify()).execute();
                case CATCH_UP -> new CatchUpRequest(group, conversation).execute(request.getCatchUp());
                case ADD_MEMBER ->
                    new MembershipRequest(group, conversation).add(request.getAddMember(), RaftPeerRole.FOLLOWER);
                case ADD_LISTENER ->
                    new MembershipRequest(group, conversation).add(request.getAddListener(), RaftPeerRole.LISTENER);
                case REMOVE_MEMBER -> new MembershipRequest(group, conversation).remove(request.getRemoveMember());
                case VIEW -> new ViewRequest(group).execute(request.getView(), conversation);
                case DELETED ->
                    new RestoreRequests(group, conversation)
                            .deleted(request.getDeleted().getPrefix());
                case ENABLE_FORMAT ->
                    Conversation.done(ExitCode.OK, Map.of("format", (long) group.enableNewestFormat()));
                case COMMAND_NOT_SET -> throw ExitCode.USAGE.because("The request has no command");
            };
        } catch (IllegalArgumentException e) {
            throw ExitCode.USAGE.because(String.valueOf(e.getMessage()), e);
        } catch (IOException | UncheckedIOException | StorageException | ExecutionException e) {
            throw FailureTranslator.of(e);
        }
    }

    /** Returns true if {@code message}, or a message inside it, has a field that this build does not know. */
    static boolean hasUnknownField(Message message) {
        return !message.getUnknownFields().asMap().isEmpty()
                || message.getAllFields().values().stream()
                        .flatMap(value -> value instanceof List<?> values ? values.stream() : Stream.of(value))
                        .anyMatch(value -> value instanceof Message inside && hasUnknownField(inside));
    }

    private DoneProto list(ListProto request) throws IOException {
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
        return Conversation.DONE;
    }

    private DoneProto emptyTrash(String path) throws IOException, InterruptedException {
        TrashRequests.Call call = group.localFiles().beginEmptying(path);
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
        long maxBytes = group.localFiles().trashMaxBytes();
        return Conversation.done(
                ExitCode.OK,
                Map.of("files", counted.getCount(), "counted_bytes", counted.getSum(), "max_bytes", maxBytes));
    }

    private DoneProto status(MembersProto request) throws IOException, ExecutionException, InterruptedException {
        if (request.getWaitMillis() == 0) {
            reply(
                    group.members().here().id(),
                    new MemberAnswer.Answered<>(group.members().here()),
                    StatusMessages::encode);
        } else {
            replyAll(
                    group.members()
                            .nodes(Duration.ofMillis(request.getWaitMillis()))
                            .get(),
                    StatusMessages::encode);
        }
        return Conversation.DONE.toBuilder()
                .setGroup(groupName)
                .setGroupId(group.id().getUuid().toString())
                .build();
    }

    private DoneProto holders(MembersProto request) throws IOException, ExecutionException, InterruptedException {
        FilePath path = FilePath.ofUtf8(request.getPath().toByteArray());
        replyAll(
                group.members()
                        .file(path, Duration.ofMillis(request.getWaitMillis()))
                        .get(),
                StatusMessages::encode);
        return Conversation.DONE;
    }

    private <T> void replyAll(Map<NodeId, MemberAnswer<T>> results, Function<T, ByteString> encode) throws IOException {
        for (Map.Entry<NodeId, MemberAnswer<T>> result : results.entrySet()) {
            reply(result.getKey(), result.getValue(), encode);
        }
    }

    private <T> void reply(NodeId member, MemberAnswer<T> result, Function<T, ByteString> encode) throws IOException {
        MemberProto.Builder reply = MemberProto.newBuilder().setId(member.value());
        switch (result) {
            case MemberAnswer.Answered(T said) -> reply.setStatus(encode.apply(said));
            case MemberAnswer.Silent(String reason) ->
                reply.setReason(reason).setSlow(group.members().slow().contains(member));
        }
        conversation.reply(ReplyProto.newBuilder().setMember(reply).build());
    }
}
