package io.filereplication.node;

import io.filereplication.Problem;
import io.filereplication.log.Closer;
import io.filereplication.node.command.ControlServer;
import io.filereplication.node.config.NodeKeys;
import io.filereplication.node.config.NodeSettings;
import io.filereplication.node.config.Readers;
import io.filereplication.node.config.S3Settings;
import io.filereplication.node.control.Advice;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.http.HttpEndpoint;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.s3.S3Endpoint;
import io.filereplication.status.RaftHealth;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Optional;
import java.util.function.ObjIntConsumer;
import org.apache.ratis.thirdparty.io.netty.util.NetUtil;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A running node with its control socket and HTTP endpoint. Thread-safe.
 *
 * @param http the address of the HTTP endpoint, or null
 */
public record RunningNode(
        FileReplicationNode node, @Nullable InetSocketAddress http, Closer parts) implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RunningNode.class);

    /** Starts everything. On failure nothing stays running. */
    public static RunningNode start(NodeSettings settings) throws CommandFailure {
        Closer parts = new Closer(settings.self().getId().toString());
        RunningNode running = null;
        try {
            running = open(settings, parts);
            return running;
        } catch (IllegalArgumentException e) {
            // DNS may be unavailable just after a boot, so a restart may help.
            boolean mayPass = e.getCause() instanceof UnknownHostException;
            throw (mayPass ? ExitCode.FAILED : ExitCode.USAGE).because(String.valueOf(e.getMessage()), e);
        } catch (AccessDeniedException e) {
            throw ExitCode.USAGE.because(
                    "This user may not use " + e.getFile()
                            + ": change its owner, or name another place in the settings",
                    e);
        } catch (IOException e) {
            throw ExitCode.FAILED.because(Advice.message(e), e);
        } finally {
            if (running == null) {
                parts.close();
            }
        }
    }

    private static ClusterSecrets secrets(@Nullable Path file) throws CommandFailure {
        try {
            return file == null ? ClusterSecrets.fromEnvironment() : ClusterSecrets.fromFile(file);
        } catch (NoSuchFileException e) {
            throw ExitCode.USAGE.because(
                    "There is no secrets file " + file
                            + ": make one with 'secret generate' and copy it to every member, or name another file with --secrets",
                    e);
        } catch (AccessDeniedException e) {
            throw ExitCode.USAGE.because(
                    "This user may not read the secrets file " + file + " (" + NodeKeys.SECRETS
                            + "): run the node as its owner, or change the owner",
                    e);
        } catch (IOException e) {
            throw ExitCode.USAGE.because(NodeKeys.SECRETS + " is refused: " + e.getMessage(), e);
        }
    }

    /** Only the owner may read the directory, because its files may be private. */
    private static void create(Path directory) throws IOException, CommandFailure {
        try {
            Files.createDirectories(
                    directory, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        } catch (AccessDeniedException e) {
            throw e;
        } catch (FileSystemException e) {
            throw ExitCode.USAGE.because(
                    "The directory " + directory + " cannot be made"
                            + (e.getReason() == null ? "" : " (" + e.getReason() + ")")
                            + ": make it, or name another place in the settings",
                    e);
        }
    }

    private static RunningNode open(NodeSettings settings, Closer parts) throws IOException, CommandFailure {
        ClusterSecrets secrets = secrets(settings.secrets());
        for (Path directory : new Path[] {settings.socket().getParent(), settings.files(), settings.raft()}) {
            if (directory != null && !Files.exists(directory)) {
                create(directory);
            }
        }
        Readers readers = settings.readers();
        if (readers != null) {
            readers.admitTo(settings.files(), settings.parameters(), settings.privateFiles());
        }
        FileReplicationNode.Builder builder = FileReplicationNode.newBuilder()
                .setPeer(settings.self())
                .setGroup(settings.group())
                .setAddresses(settings.peers())
                .setJoining(settings.joins())
                .setStorageRoot(settings.files())
                .setRaftDirectory(settings.raft())
                .setClusterName(settings.cluster())
                .setSecrets(secrets)
                .setProperties(settings.properties())
                .setParameters(settings.parameters());
        if (settings.secretTls()) {
            builder.tlsFromSecret();
        }
        FileReplicationNode node = parts.add(builder.build());
        node.start();
        parts.add(ControlServer.listen(settings.socket(), node.group(), settings.groupName(), settings.files()));
        S3Settings s3 = settings.s3();
        if (s3 != null) {
            if (Files.notExists(s3.keys())) {
                throw ExitCode.USAGE.because("There is no file of S3 keys " + s3.keys()
                        + ": make one with 'fr secret generate --s3 " + s3.keys() + "'");
            }
            @SuppressWarnings("deprecation") // Deprecated for programs, because the type is no API.
            ObjIntConsumer<String> counter = node.group().metrics()::countS3Request;
            S3Endpoint endpoint = parts.add(
                    s3.newBuilder(node.files()).setReplyListener(counter).start());
            node.group().addProblemSource(Problem.Code.S3_KEYS_REJECTED, endpoint::problem);
            LOG.info(
                    "{}: serves S3 at {}://{}",
                    node,
                    s3.tlsKey() == null ? "http" : "https",
                    NetUtil.toSocketAddressString(
                            s3.address().getHostString(), endpoint.address().getPort()));
        }
        InetSocketAddress address = settings.http();
        InetSocketAddress http = address == null
                ? null
                : parts.add(HttpEndpoint.open(node, settings.groupName(), address))
                        .address();
        LOG.info(
                "{}: accepts commands at {}, HTTP {}",
                node,
                settings.socket(),
                http == null ? "off" : "at " + NetUtil.toSocketAddressString(http));
        return new RunningNode(node, http, parts);
    }

    /** The reason why this node cannot work again without a restart; empty if it works or may recover. */
    public Optional<String> needsRestart() {
        return node.group()
                .raftProblem()
                .filter(RaftHealth.Problem::needsRestart)
                .map(RaftHealth.Problem::sentence);
    }

    /** Closes everything in the reverse order of the start. Idempotent. */
    @Override
    public synchronized void close() {
        parts.close();
    }
}
