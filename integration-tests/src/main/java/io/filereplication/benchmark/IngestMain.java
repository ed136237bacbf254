package io.filereplication.benchmark;

import com.sun.management.UnixOperatingSystemMXBean;
import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationServer;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;

/** One server of an {@link IngestGroup}: {@code IngestMain DIRECTORY KIND SELF PEER...}. The first peer leads. */
final class IngestMain {
    private static final RaftGroupId GROUP = RaftGroupId.valueOf(new UUID(7, 7));

    private final Path directory;
    private final Server server;
    private final ExecutorService writers = Executors.newCachedThreadPool();
    private final List<Path> sources = new ArrayList<>();
    private final List<Future<?>> running = new ArrayList<>();
    private final Queue<Long> latencyNanos = new ConcurrentLinkedQueue<>();
    private final AtomicInteger writtenFiles = new AtomicInteger();
    private volatile boolean isStopped;

    /** A way to bring a file into the directory {@code files} of each server. Thread-safe. */
    interface Server {
        /** True if this server has caught up, and follows this leader. */
        boolean isReady(RaftPeerId leader) throws IOException;

        void put(String name, Path source, boolean isStream) throws Exception;

        /** Deletes all files. Is called on each server. */
        void clear() throws Exception;
    }

    private IngestMain(Path directory, Server server) {
        this.directory = directory;
        this.server = server;
    }

    public static void main(String[] args) throws Exception {
        PrintStream replies = System.out;
        System.setOut(System.err);
        Path directory = Path.of(args[0]);
        RaftPeer self = NodeMain.peer(args[2]);
        List<RaftPeer> peers =
                new ArrayList<>(Stream.of(args).skip(3).map(NodeMain::peer).toList());
        peers.set(0, RaftPeer.newBuilder(peers.get(0)).setPriority(1).build());
        RaftProperties properties = properties(directory, self);
        Server server = switch (IngestGroup.Kind.valueOf(args[1])) {
            case PLUGIN -> new Plugin(directory, self, RaftGroup.valueOf(GROUP, peers), properties);
            case RATIS -> new RatisChain(directory.resolve("files"), self, GROUP, peers, properties, new Parameters());
        };
        IngestMain main = new IngestMain(directory, server);
        MemoryPeaks memory = new MemoryPeaks();
        var system = (UnixOperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
        ChildProcess.serve(replies, words -> switch (words.get(0)) {
            case "ready" -> Boolean.toString(server.isReady(peers.get(0).getId()));
            case "prepare" -> main.prepare(Integer.parseInt(words.get(1)), Integer.parseInt(words.get(2)));
            case "start" ->
                main.start(words.get(1), Integer.parseInt(words.get(2)), Boolean.parseBoolean(words.get(3)));
            case "reset" -> {
                main.latencyNanos.clear();
                yield "ok";
            }
            case "stop" -> {
                main.isStopped = true;
                yield "ok";
            }
            case "await" -> main.awaitWriters();
            case "files" -> main.writtenFiles.toString();
            case "packet" -> {
                ((RatisChain) server).setPacketBytes(Integer.parseInt(words.get(1)));
                yield "ok";
            }
            case "clear" -> {
                server.clear();
                yield "ok";
            }
            case "cpu" -> Long.toString(system.getProcessCpuTime());
            case "direct" -> Long.toString(memory.take().direct());
            case "descriptors" -> Long.toString(system.getOpenFileDescriptorCount());
            default -> throw new IllegalArgumentException(words.get(0));
        });
        System.exit(0);
    }

    private static RaftProperties properties(Path directory, RaftPeer self) {
        RaftProperties properties = NodeMain.serverProperties(directory, self);
        // The writers saturate the processors, which must not cause elections.
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "2s");
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "4s");
        return properties;
    }

    /** Creates a source for each writer. The sources are synced, so that their writeback is not timed. */
    private String prepare(int writerCount, int fileBytes) throws IOException {
        if (sources.size() == writerCount && Files.size(sources.get(0)) == fileBytes) {
            return "ok";
        }
        byte[] noise = new byte[64 << 10];
        sources.clear();
        for (int i = 0; i < writerCount; i++) {
            Path source = directory.resolve("source-" + i);
            try (OutputStream out = Files.newOutputStream(source)) {
                for (int left = fileBytes; left > 0; left -= noise.length) {
                    ThreadLocalRandom.current().nextBytes(noise);
                    out.write(noise, 0, Math.min(left, noise.length));
                }
            }
            RatisChain.sync(source);
            sources.add(source);
        }
        return "ok";
    }

    /** Starts a writer for each source. The files are numbered from 0 without gaps. */
    private String start(String prefix, int maxFiles, boolean isStream) {
        running.clear();
        latencyNanos.clear();
        writtenFiles.set(0);
        isStopped = false;
        AtomicInteger next = new AtomicInteger();
        for (Path source : sources) {
            running.add(writers.submit(() -> {
                for (int i = next.getAndIncrement(); i < maxFiles; i = next.getAndIncrement()) {
                    put(prefix + i, source, isStream);
                    if (isStopped) {
                        break;
                    }
                }
                return source;
            }));
        }
        return "ok";
    }

    private void put(String name, Path source, boolean isStream) throws Exception {
        // A node would copy a known content from its own disk.
        Files.writeString(source, name + "\n", StandardOpenOption.WRITE);
        long startNanos = System.nanoTime();
        server.put(name, source, isStream);
        latencyNanos.add(System.nanoTime() - startNanos);
        writtenFiles.incrementAndGet();
    }

    /** Returns the latency of each put, in nanoseconds. */
    private String awaitWriters() throws Exception {
        for (Future<?> writer : running) {
            writer.get(IngestGroup.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }
        return latencyNanos.stream().map(String::valueOf).collect(Collectors.joining(" "));
    }

    /** An application's server with the plugin. */
    private static final class Plugin implements Server {
        private final FileReplicationServer server;

        Plugin(Path directory, RaftPeer self, RaftGroup group, RaftProperties properties) throws Exception {
            Path secret = Files.writeString(directory.resolve("secret"), "5a".repeat(32));
            Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
            properties.set(FileReplicationConfigKeys.Trash.TIME_KEY, "0s");
            server = FileReplicationServer.newBuilder()
                    .setServerId(self.getId())
                    .setGroup(group)
                    .setProperties(properties)
                    .setStateMachine(new BaseStateMachine())
                    .setFiles(directory, NettyConfigKeys.DataStream.port(properties))
                    .build();
            server.start();
        }

        @Override
        public boolean isReady(RaftPeerId leader) throws IOException {
            for (RaftGroupId id : server.server().getGroupIds()) {
                if (!leader.equals(server.server().getDivision(id).getInfo().getLeaderId())) {
                    return false;
                }
            }
            return server.group(GROUP).fullyCaughtUp();
        }

        @Override
        public void put(String name, Path source, boolean isStream) throws Exception {
            if (isStream) {
                try (ReadableByteChannel stream = new UnknownSize(FileChannel.open(source))) {
                    server.files(GROUP).put(FilePath.of(name), stream, Attributes.NONE);
                }
            } else {
                server.files(GROUP).put(FilePath.of(name), source, Attributes.NONE);
            }
        }

        @Override
        public void clear() throws Exception {
            FileReplication files = server.files(GROUP);
            files.awaitCurrent().get(IngestGroup.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
            List<FileEntry> all = files.list("", null, 1_000);
            while (!all.isEmpty()) {
                try (FileChange change = files.change()) {
                    all.forEach(file -> change.delete(file.path()));
                    change.commit();
                }
                all = files.list("", all.get(all.size() - 1).path(), 1_000);
            }
        }
    }

    /** Hides that a channel is a file. */
    private record UnknownSize(FileChannel file) implements ReadableByteChannel {
        @Override
        public int read(ByteBuffer target) throws IOException {
            return file.read(target);
        }

        @Override
        public boolean isOpen() {
            return file.isOpen();
        }

        @Override
        public void close() throws IOException {
            file.close();
        }
    }
}
