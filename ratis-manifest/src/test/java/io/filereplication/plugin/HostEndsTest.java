package io.filereplication.plugin;

import static io.filereplication.Attributes.NONE;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.Problem;
import io.filereplication.status.RaftHealth;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.function.CheckedRunnable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The library never keeps its host from ending, and tells the host when it should end. */
@Tag("slow")
class HostEndsTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final RaftGroupId GROUP = RaftGroupId.randomId();
    private static final FilePath FILE = FilePath.of("file");

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(BOUND);

    private final Path directory = cluster.directory();
    private final EmbeddedMember member = cluster.member("n1");

    /** Closes a server, a node or a plugin in a shutdown hook, and starts it while its Raft port is taken. */
    static final class Program {
        private Program() {}

        public static void main(String[] arguments) throws Exception {
            EmbeddedMember member = EmbeddedMember.of("n1", Path.of(arguments[1]));
            AutoCloseable closed;
            CheckedRunnable<IOException> start;
            switch (arguments[0]) {
                case "server" -> {
                    FileReplicationServer server = server(member, new BaseStateMachine());
                    closed = server;
                    start = server::start;
                }
                case "node" -> {
                    FileReplicationNode node = node(member).build();
                    closed = node;
                    start = node::start;
                }
                default -> {
                    OwnServer own = OwnServer.build(member, new BaseStateMachine());
                    closed = own;
                    start = own.server()::start;
                }
            }
            Runtime.getRuntime().addShutdownHook(new Thread(new FutureTask<>(() -> {
                closed.close();
                System.out.println("the hook has ended");
                return null;
            })));
            try (var _ = new ServerSocket(member.raftPort(), 1, InetAddress.getLoopbackAddress())) {
                start.run();
            }
        }
    }

    /** A server that the application builds itself. */
    private record OwnServer(FileReplicationPlugin plugin, RaftServer server) implements AutoCloseable {
        static OwnServer build(EmbeddedMember member, StateMachine own) throws Exception {
            RaftProperties properties = member.prepareForPlugin(OwnedServer.ownProperties(member.properties()));
            Parameters parameters = new Parameters();
            FileReplicationPlugin plugin = member.pluginBuilder(properties, parameters)
                    .addGroupBeside(GroupSettings.of(GROUP, member.files()))
                    .build();
            RaftServer server = member.ratisBuilder(properties, parameters, plugin.registry(id -> own))
                    .setGroup(RaftGroup.valueOf(GROUP, member.peer()))
                    .build();
            return new OwnServer(plugin, server);
        }

        @Override
        public void close() throws IOException {
            plugin.close();
            server.close();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"server", "node", "plugin"})
    void aProgramWithAShutdownHookExitsIfItsRaftPortIsTaken(String kind) throws Exception {
        Path log = directory.resolve("log");
        Process program = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-XX:+UseSerialGC",
                        "-XX:-UsePerfData",
                        "-Djava.io.tmpdir=" + directory,
                        "-cp",
                        System.getProperty("java.class.path"),
                        Program.class.getName(),
                        kind,
                        directory.resolve("program").toString())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            assertThat(program.waitFor(BOUND.toSeconds(), SECONDS)).isTrue();
            assertThat(program.exitValue()).isOne();
            assertThat(log).content().contains("the hook has ended").doesNotContain("did not close");
        } finally {
            program.destroyForcibly();
        }
    }

    @Test
    void aStateMachineCanCloseItsServerDuringTheStart() throws Exception {
        CompletableFuture<FileReplicationServer> built = new CompletableFuture<>();
        FileReplicationServer server =
                server(member, initializing(() -> built.join().close()));
        built.complete(server);

        assertThat(inBackground(() -> assertThatIllegalStateException().isThrownBy(server::start)))
                .succeedsWithin(BOUND);

        assertThat(server.server().getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED);
    }

    /** Takes the 30 s for which the close waits. */
    @Test
    @Tag("long")
    void closeEndsWhileTheStartHangsAndTheStartThenClosesTheServer() throws Exception {
        Gate gate = new Gate();
        FileReplicationServer server = server(member, initializing(gate::pass));
        FutureTask<?> start =
                inBackground(() -> assertThatIllegalStateException().isThrownBy(server::start));

        gate.closeMeanwhile(server);

        assertThat(start).succeedsWithin(BOUND);
        assertThat(server.server().getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED);
    }

    @Test
    void thePluginClosesWhileTheStartOfItsServerHangs() throws Exception {
        Gate gate = new Gate();
        try (OwnServer own = OwnServer.build(member, initializing(gate::pass))) {
            FutureTask<?> start = inBackground(() -> {
                own.server().start();
                return assertThatIllegalStateException()
                        .isThrownBy(() -> own.plugin().start(own.server()));
            });

            gate.closeMeanwhile(own.plugin());

            assertThat(start).succeedsWithin(BOUND);
        }
    }

    @Test
    void onlyAnErrorThatMayHaveStoppedAWorkerNeedsARestart() throws Exception {
        CountDownLatch failed = new CountDownLatch(6);
        Runnable fail = () -> {
            failed.countDown();
            throw new NoClassDefFoundError("of the application");
        };
        FileEvents events = new FileEvents() {
            @Override
            public void onPublished(FileEntry entry) {
                fail.run();
            }
        };
        try (FileReplicationNode node = node(member).setEvents(events).build();
                FollowedViews views = node.files().follow("", directory.resolve("views"))) {
            node.start();
            ReplicatedGroup group = node.group();
            Scheduler worker = group.parts().context.newScheduler("test", 1);
            node.files().put(FILE, cluster.source("content"), NONE);
            views.acquireCurrent(BOUND).close();
            views.onNewView(fail);
            var _ = node.files().awaitCurrent().thenRun(fail);
            worker.execute(() -> {
                failed.countDown();
                throw new OutOfMemoryError("unable to create native thread: possibly out of memory");
            });
            worker.execute(() -> {
                failed.countDown();
                throw new IllegalStateException("of one task");
            });
            worker.execute(failed::countDown);
            assertThat(failed.await(BOUND.toSeconds(), SECONDS)).isTrue();
            node.files().delete(FILE);
            assertThat(group.raftProblem()).isEmpty();

            worker.execute(() -> {
                throw new OutOfMemoryError("Java heap space");
            });

            await().atMost(BOUND).until(() -> group.raftProblem().isPresent() && !group.fullyCaughtUp());
            RaftHealth.Problem problem = group.raftProblem().orElseThrow();
            assertThat(problem.needsRestart()).isTrue();
            assertThat(problem.details().code()).isEqualTo(Problem.Code.WORKER_STOPPED);
            assertThat(problem.sentence()).contains("Java heap space");
        }
    }

    @Test
    void aFailingProblemSourceIsAProblemThatNeedsNoRestart() throws Exception {
        try (FileReplicationNode node = node(member).build()) {
            node.start();
            node.files().put(FILE, cluster.source("content"), NONE);
            node.group().addProblemSource(() -> {
                throw new NoClassDefFoundError("of the application");
            });

            // Our workers read the status too, for example while they add a member.
            Scheduler worker = node.group().parts().context.newScheduler("test", 1);
            CompletableFuture<List<Problem>> problems = new CompletableFuture<>();
            worker.execute(() -> problems.complete(node.group().members().here().problemDetails()));
            worker.execute(() -> problems.complete(List.of()));

            assertThat(problems).succeedsWithin(BOUND);
            assertThat(node.group().raftProblem()).isEmpty();
            assertThat(problems.join())
                    .extracting(Problem::sentence)
                    .anyMatch(sentence -> sentence.contains("NoClassDefFoundError: of the application"));
        }
    }

    /** Holds a start until something has been closed. */
    private static final class Gate {
        private final CompletableFuture<Void> reached = new CompletableFuture<>();
        private final CompletableFuture<Void> opened = new CompletableFuture<>();

        void pass() {
            reached.complete(null);
            opened.join();
        }

        void closeMeanwhile(AutoCloseable closed) {
            try {
                assertThat(reached).succeedsWithin(BOUND);
                assertThat(inBackground(() -> {
                            closed.close();
                            return null;
                        }))
                        .succeedsWithin(BOUND);
            } finally {
                opened.complete(null);
            }
        }
    }

    private static FutureTask<?> inBackground(Callable<?> call) {
        FutureTask<?> task = new FutureTask<>(call);
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        thread.start();
        return task;
    }

    private static StateMachine initializing(Runnable step) {
        return new BaseStateMachine() {
            @Override
            public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
                super.initialize(server, group, storage);
                step.run();
            }
        };
    }

    private static FileReplicationServer server(EmbeddedMember member, StateMachine own) throws IOException {
        return member.builder(RaftGroup.valueOf(GROUP, member.peer()))
                .setStateMachine(own)
                .build();
    }

    private static FileReplicationNode.Builder node(EmbeddedMember member) throws IOException {
        return member.nodeBuilder(RaftGroup.valueOf(GROUP, member.peer()));
    }
}
