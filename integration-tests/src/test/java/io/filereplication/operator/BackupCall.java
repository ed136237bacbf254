package io.filereplication.operator;

import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.MalformedURLException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.apache.ratis.thirdparty.com.google.protobuf.Descriptors.FieldDescriptor;
import org.apache.ratis.thirdparty.com.google.protobuf.Message;

/**
 * Sends the request of {@code fr backup} to a node in this JVM, through a control socket. Uses reflection, because the
 * library's jar does not contain the packages of the stand-alone node.
 */
final class BackupCall {
    private static final String NAME = "2027-01-01T00-00-00Z";
    private static final ClassLoader NODE_CLASSES = nodeClasses();

    private BackupCall() {}

    /** The node has rejected the backup. */
    private static final class Rejected extends Exception {
        Rejected(Throwable failure) {
            super(failure.getMessage(), failure);
        }
    }

    private static ClassLoader nodeClasses() {
        try {
            URL classes = Path.of("../ratis-manifest/target/classes")
                    .toAbsolutePath()
                    .normalize()
                    .toUri()
                    .toURL();
            return new URLClassLoader(new URL[] {classes}, BackupCall.class.getClassLoader());
        } catch (MalformedURLException e) {
            throw new IllegalStateException(e);
        }
    }

    private static Class<?> type(String name) throws ClassNotFoundException {
        return NODE_CLASSES.loadClass("io.filereplication.node." + name);
    }

    /** Makes a backup of a running machine, and writes it into the ledger. Returns the result, for people. */
    static String backUp(Machine machine, Ledger ledger, boolean isLocal) throws IOException {
        Path backup = machine.scratch().resolve("backups").resolve(NAME);
        // The path of a socket has at most about 100 bytes.
        Path socket = Files.createTempDirectory("campaign").resolve("socket");
        try {
            long index = run(machine.node(), machine.storageRoot(), socket, backup, isLocal, Views.WAIT);
            machine.process().workload().views().add(ledger, "backup", index, backup);
            return "index " + index;
        } catch (Rejected e) {
            return e.getMessage();
        } finally {
            DiskImage.delete(backup.getParent());
            DiskImage.delete(socket.getParent());
        }
    }

    /** Writes the backup {@code target}, and returns its log index. */
    private static long run(
            FileReplicationNode node, Path storageRoot, Path socket, Path target, boolean isLocal, Duration wait)
            throws IOException, Rejected {
        try {
            Class<?> clients = type("control.ControlClient");
            Class<?> replies = type("control.ControlClient$Replies");
            Message.Builder request = request(Map.of(
                    "directory", target.getParent().toString(),
                    "name", target.getFileName().toString(),
                    "local", isLocal,
                    "wait_millis", wait.toMillis()));
            Object ignoring =
                    Proxy.newProxyInstance(NODE_CLASSES, new Class<?>[] {replies}, (self, method, arguments) -> null);
            try (AutoCloseable server = (AutoCloseable) type("command.ControlServer")
                            .getMethod("listen", Path.class, ReplicatedGroup.class, String.class, Path.class)
                            .invoke(null, socket, node.group(), "campaign", storageRoot);
                    AutoCloseable client = (AutoCloseable)
                            clients.getMethod("connect", Path.class).invoke(null, socket)) {
                Object done =
                        clients.getMethod("run", request.getClass(), replies).invoke(client, request, ignoring);
                return (Long) done.getClass()
                        .getMethod("getTotalsOrThrow", String.class)
                        .invoke(done, "log_index");
            }
        } catch (InvocationTargetException e) {
            if (e.getCause().getClass().getSimpleName().equals("CommandFailure")) {
                throw new Rejected(e.getCause());
            }
            throw new IOException("The backup failed", e.getCause());
        } catch (Exception e) {
            throw new IllegalStateException("The classes of the node have changed", e);
        }
    }

    private static Message.Builder request(Map<String, Object> fields) throws ReflectiveOperationException {
        Message.Builder request = (Message.Builder) type("control.proto.ControlProtocol$RequestProto")
                .getMethod("newBuilder")
                .invoke(null);
        FieldDescriptor command = request.getDescriptorForType().findFieldByName("backup");
        Message.Builder backup = request.newBuilderForField(command);
        fields.forEach(
                (name, value) -> backup.setField(backup.getDescriptorForType().findFieldByName(name), value));
        return request.setField(command, backup.build());
    }
}
