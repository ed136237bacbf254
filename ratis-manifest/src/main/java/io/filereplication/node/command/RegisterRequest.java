package io.filereplication.node.command;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.TreeResult;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.RegisterProto;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.store.PutStore.Unregistrable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/** Registers files that already lie below the storage root. */
record RegisterRequest(ReplicatedGroup group, Conversation conversation) {
    /** Maximum number of links and other objects to list. */
    private static final int MAX_NAMED = 10_000;

    DoneProto execute(RegisterProto request)
            throws IOException, InterruptedException, ExecutionException, StorageException, CommandFailure {
        Attributes attributes = Attributes.of(request.getAttributesMap());
        ClusterWait waiting = new ClusterWait(group, conversation);
        waiting.awaitCurrent();
        String prefix = request.getPrefix();
        Predicate<String> selects = name -> !request.getIsName() || !isNeighbour(name, prefix);
        long before = group.manifest().count();
        TreeResult result = waiting.await(group.localFiles().registerTreeAsync(prefix, selects, attributes), () -> {
            long registered = Math.max(0, group.manifest().count() - before);
            conversation.progress("registering", registered, 0, false);
            return registered;
        });
        List<Unregistrable> others = new ArrayList<>();
        Set<String> named =
                result.failures().keySet().stream().map(FilePath::value).collect(Collectors.toSet());
        group.unregistrable(prefix, object -> {
            if (others.size() < MAX_NAMED && selects.test(object.name()) && !named.contains(object.name())) {
                others.add(object);
            }
        });
        for (Map.Entry<FilePath, Throwable> failure : new TreeMap<>(result.failures()).entrySet()) {
            conversation.finding(
                    failure.getKey(),
                    String.valueOf(FailureTranslator.of(failure.getValue()).getMessage()));
        }
        for (Unregistrable other : others) {
            if (other.isFile()) {
                conversation.finding(ByteString.copyFromUtf8(other.name()), "it " + other.reason());
            } else {
                conversation.notice("Left out: " + other.name() + " " + other.reason());
            }
        }
        long failed = result.failed();
        if (failed == 0 && request.getIsName() && !isRegistered(prefix)) {
            throw notFound("file or directory " + prefix);
        }
        if (failed == 0 && prefix.endsWith("/") && !isDirectory(prefix)) {
            throw notFound("directory " + prefix);
        }
        return Conversation.done(
                failed == 0 ? ExitCode.OK : ExitCode.NOT_FOUND,
                Map.of("registered", result.registered(), "skipped", result.skipped(), "failed", failed));
    }

    /** For example, {@code part-10} is a neighbour of {@code part-1}. */
    private static boolean isNeighbour(String found, String name) {
        return found.startsWith(name) && !(found + "/").startsWith(name + "/");
    }

    private static CommandFailure notFound(String name) {
        return ExitCode.NOT_FOUND.because(
                "There is no " + name + " to register: give its whole path, relative to the node's storage root");
    }

    private boolean isRegistered(String name) {
        return group.manifest().get(FilePath.of(name)) != null || hasRegisteredFiles(name + "/");
    }

    /** A directory with registered files counts even if this node's filter excludes them all. */
    private boolean isDirectory(String prefix) throws StorageException {
        return hasRegisteredFiles(prefix) || group.localFiles().isDirectory(FilePath.of(Names.directoryOf(prefix)));
    }

    private boolean hasRegisteredFiles(String prefix) {
        return !group.manifest().page(prefix, null, 1).isEmpty();
    }
}
