package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileReplication;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.cluster.TestCluster;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs the recipe "Replace a whole set of files" of docs/files.md with concurrent writers. */
@Tag("long")
class ReplacementIT {
    @TempDir
    Path directory;

    @ParameterizedTest
    @ValueSource(strings = {"awaitCurrent", "get", "list", "change"})
    void aWriterThatIsOvertakenAfterAnyCallLeavesNoMixture(String call) throws Exception {
        FileReplication files = new InMemoryFileReplication();
        // The first round has no marker yet.
        for (String round : List.of("1", "2")) {
            FileReplication overtaken = after(call, files, () -> replace(files, "fast" + round));

            boolean isCommitted = replace(overtaken, "slow" + round);

            assertThat(isCommitted).isEqualTo(call.equals("awaitCurrent"));
            assertHasOnly(files, (isCommitted ? "slow" : "fast") + round);
        }
    }

    @Test
    void exactlyOneOfThreeMembersReplacesTheSetThatAllHaveListed() throws Exception {
        try (TestCluster cluster = new TestCluster(directory, 3).start()) {
            for (String round : List.of("1", "2", "3")) {
                CyclicBarrier listed = new CyclicBarrier(3);
                Set<String> committed = ConcurrentHashMap.newKeySet();

                TestCluster.together(cluster.members(), member -> {
                    FileReplication files = after(
                            "list",
                            member.node().files(),
                            () -> listed.await(TestCluster.LONG_TIMEOUT.toSeconds(), TimeUnit.SECONDS));
                    if (replace(files, member.id() + "-" + round)) {
                        committed.add(member.id() + "-" + round);
                    }
                });

                assertThat(committed).hasSize(1);
                assertHasOnly(cluster.node(1).files(), committed.iterator().next());
            }
        }
    }

    /** Runs the recipe with one file that every set has, and one that only this set has. False after a conflict. */
    private boolean replace(FileReplication files, String set) throws Exception {
        Path source = Files.createDirectory(directory.resolve(set));
        Files.writeString(source.resolve("common"), set);
        Files.writeString(source.resolve(set), set);
        try {
            var _ = Snippets.run(
                    ExistingProgram.snippet("sales/_version"),
                    Map.of("files", files, "source", source),
                    List.of(),
                    directory.resolve("classes-" + set));
            return true;
        } catch (ChangeRefusedException e) {
            assertThat(e.reason()).isEqualTo(ChangeRefusedException.Reason.CONFLICT);
            return false;
        }
    }

    /** Returns {@code files} with an action that runs before the named method returns. */
    private static FileReplication after(String call, FileReplication files, Callable<?> action) {
        InvocationHandler handler = (proxy, method, arguments) -> {
            Object result = method.invoke(files, arguments);
            if (method.getName().equals(call)) {
                var _ = action.call();
            }
            return result;
        };
        return (FileReplication) Proxy.newProxyInstance(
                FileReplication.class.getClassLoader(), new Class<?>[] {FileReplication.class}, handler);
    }

    private void assertHasOnly(FileReplication files, String set) throws Exception {
        files.awaitCurrent().get(TestCluster.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        Path view = directory.resolve("view-" + set);

        assertThat(files.view("sales/", view, TestCluster.TIMEOUT).files())
                .extracting(file -> file.path().value())
                .containsExactlyInAnyOrder("sales/_version", "sales/common", "sales/" + set);
        assertThat(view.resolve("sales/common")).hasContent(set);
    }
}
