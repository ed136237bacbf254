package io.filereplication.plugin;

import io.filereplication.membership.GroupMembers;
import io.filereplication.setup.LocalServer;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.protocol.GroupListReply;
import org.apache.ratis.protocol.GroupListRequest;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;

/**
 * Implements {@link FileReplicationServer#asRaftServer}. It is a dynamic proxy, so that it also forwards the methods
 * that a later version of Ratis adds to the interface. Thread-safe.
 */
final class ApplicationServer implements InvocationHandler {
    private final OwnedServer owned;

    private ApplicationServer(OwnedServer owned) {
        this.owned = owned;
    }

    static RaftServer of(OwnedServer owned) {
        return (RaftServer) Proxy.newProxyInstance(
                RaftServer.class.getClassLoader(), new Class<?>[] {RaftServer.class}, new ApplicationServer(owned));
    }

    @Override
    @SuppressWarnings("ReferenceEquality") // Implements equals for the proxy.
    public @Nullable Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
        return switch (method.getName()) {
            case "start" -> {
                owned.start();
                yield null;
            }
            case "close" -> {
                owned.close();
                yield null;
            }
            case "getGroupIds" -> owned.applicationGroupIds();
            case "getGroups" -> groups();
            case "getGroupList" -> list((GroupListRequest) arguments[0]);
            case "getGroupListAsync" -> CompletableFuture.completedFuture(list((GroupListRequest) arguments[0]));
            case "groupManagement", "groupManagementAsync" ->
                arguments[0] instanceof GroupManagementRequest request && request.getRemove() != null
                        ? remove(request.getRemove().getGroupId(), method, arguments)
                        : forward(method, arguments);
            case "equals" -> proxy == arguments[0];
            default -> forward(method, arguments);
        };
    }

    /** The asynchronous method returns a future, and so does not wait for the files. */
    private @Nullable Object remove(RaftGroupId id, Method method, Object[] arguments) throws Throwable {
        owned.plugin.groups().beforeRemoval(id);
        if (method.getReturnType() != RaftClientReply.class) {
            return forward(method, arguments); // The look-up below would wait for a group that is being created.
        }
        RaftServer.Division division = LocalServer.division(owned.server, id);
        Object result = forward(method, arguments);
        boolean hasMovedAway =
                division != null && GroupMembers.of(division.getRaftConf()).find(owned.server.getId()) == null;
        if (hasMovedAway && result instanceof RaftClientReply reply && reply.isSuccess()) {
            Objects.requireNonNull(owned.application).awaitDeparture(id, owned::isClosing);
        }
        return result;
    }

    private List<RaftGroup> groups() throws IOException {
        List<RaftGroup> groups = new ArrayList<>();
        for (RaftGroupId id : owned.applicationGroupIds()) {
            try {
                groups.add(owned.server.getDivision(id).getGroup());
            } catch (GroupMismatchException e) {
                // Another thread has just removed the group.
            }
        }
        return groups;
    }

    private GroupListReply list(GroupListRequest request) {
        return new GroupListReply(request, owned.applicationGroupIds());
    }

    private @Nullable Object forward(Method method, Object[] arguments) throws Throwable {
        try {
            return method.invoke(owned.server, arguments);
        } catch (InvocationTargetException e) {
            throw e.getTargetException();
        }
    }
}
