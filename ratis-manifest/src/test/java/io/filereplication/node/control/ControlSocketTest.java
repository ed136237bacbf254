package io.filereplication.node.control;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The path and the permissions of a control socket. */
class ControlSocketTest {
    @TempDir
    Path directory;

    @Test
    void onlyItsOwnerMayUseIt() throws Exception {
        Path path = directory.resolve("s");
        try (ServerSocketChannel server = ControlSocket.listen(path);
                SocketChannel client = Sockets.connect(path);
                SocketChannel accepted = server.accept()) {
            UserPrincipal owner = Files.getOwner(path);
            UserPrincipal somebodyElse = () -> "somebody else";

            assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(path)))
                    .isEqualTo("rw-------");
            assertThat(client.isConnected()).isTrue();
            assertThat(ControlSocket.isOwn(accepted, owner)).isTrue();
            if (!owner.getName().equals("root")) {
                assertThat(ControlSocket.isOwn(accepted, somebodyElse)).isFalse();
            }
        }
    }

    private Path directory(String name, String permissions) throws Exception {
        return Files.setPosixFilePermissions(
                Files.createDirectory(directory.resolve(name)), PosixFilePermissions.fromString(permissions));
    }

    @Test
    void aDirectoryThatAllMayWriteToIsRejectedWithTheWayOut() throws Exception {
        Path open = directory("an open one", "rwxrwxrwx");

        assertThatThrownBy(() -> ControlSocket.listen(open.resolve("s")))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContaining("\"chmod o-w '" + open + "'\"");
        assertThat(open).isEmptyDirectory();
    }

    @Test
    void aDirectoryOfTheUmask002IsAcceptedAndKeepsItsMode() throws Exception {
        Path shared = directory("shared", "rwxrwxr-x");
        Path path = shared.resolve("s");

        ControlSocket.listen(path).close();

        assertThat(ControlSocket.owner(path)).isEqualTo(Files.getOwner(shared));
        assertThat(Files.getPosixFilePermissions(path)).isEqualTo(PosixFilePermissions.fromString("rw-------"));
        assertThat(Files.getPosixFilePermissions(shared)).isEqualTo(PosixFilePermissions.fromString("rwxrwxr-x"));
    }

    @Test
    @Tag("root")
    void aNodeDoesNotTakeTheOwnerOfAReplacedSocketForItsUser() throws Exception {
        assumeTrue(isRoot(), "only root can give a file away");
        Path replaced = Files.createFile(directory("shared", "rwxrwxr-x").resolve("s"));
        Files.setAttribute(replaced, "unix:uid", 54321);

        assertThatThrownBy(() -> ControlSocket.owner(replaced)).hasMessageContaining("does not belong to 54321");
    }

    private boolean isRoot() throws Exception {
        return Files.getOwner(directory).getName().equals("root");
    }

    @ParameterizedTest
    @ValueSource(strings = {"root", "?"})
    void aMemberOfTheDirectorysGroupCannotPoseAsTheNode(String self) throws Exception {
        Path shared = directory("shared", "rwxrwxr-x");
        Path elsewhere = directory("elsewhere", "rwx------").resolve("s");
        Path settings = shared.resolve("node.properties");
        UserPrincipal member = () -> "member";
        if (isRoot()) {
            ControlSocket.requireKnown(elsewhere, settings, member, self);
            Files.setAttribute(shared, "unix:uid", 54321);
        }

        ControlSocket.requireKnown(shared.resolve("s"), settings, Files.getOwner(shared), self);
        ControlSocket.requireKnown(elsewhere, elsewhere, member, self);
        assertThatThrownBy(() -> ControlSocket.requireKnown(shared.resolve("s"), elsewhere, member, self))
                .hasMessageContaining("belongs to the user member");
        assertThatThrownBy(() -> ControlSocket.requireKnown(elsewhere, settings, member, self))
                .hasMessageContaining("belongs to the user member");
    }

    /** 0.4.0 advised to move the socket out of a directory that a group can write to. */
    @Test
    @Tag("root")
    void rootReachesAServiceWhoseGroupCanWriteToItsSettings() throws Exception {
        Path shared = directory("shared", "rwxrwxr-x");
        Path elsewhere = directory("elsewhere", "rwx------").resolve("s");
        assumeTrue(isRoot(), "only root can give a directory away");
        Files.setAttribute(shared, "unix:uid", 54321);
        Files.setAttribute(shared, "unix:gid", 54322);
        Path settings = shared.resolve("node.properties");
        UserPrincipal service = () -> "54322";

        ControlSocket.requireKnown(elsewhere, settings, service, "root");
        assertThatThrownBy(() -> ControlSocket.requireKnown(elsewhere, settings, () -> "member", "root"))
                .hasMessageContaining("belongs to the user member");
    }

    @Test
    void anOrdinaryUserTalksOnlyToItselfAndToRoot() throws Exception {
        Path path = directory.resolve("s");

        ControlSocket.requireKnown(path, path, () -> "ann", "ann");
        ControlSocket.requireKnown(path, path, () -> "root", "ann");
        assertThatThrownBy(() -> ControlSocket.requireKnown(path, path, () -> "bob", "ann"))
                .hasMessageContaining("belongs to the user bob");
    }

    @Test
    void aFileThatIsThereIsNeverTakenForAStaleSocket() throws Exception {
        Path secret = Files.writeString(directory.resolve("secret"), "precious");

        assertThatThrownBy(() -> ControlSocket.listen(secret))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContaining("not a control socket");

        assertThat(secret).hasContent("precious");
    }

    @Test
    void aFileNameThatIsTooLongIsRejectedWithTheWayOut() {
        Path tooLong = directory.resolve("x".repeat(107));

        assertThatThrownBy(() -> ControlSocket.listen(tooLong)).hasMessageContaining("shorter --socket");
        assertThatThrownBy(() -> ControlClient.connect(tooLong)).hasMessageContaining("shorter --socket");
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 200})
    void theSocketOfAKilledNodeIsReplacedAndThatOfARunningOneIsNot(int nameBytes) throws Exception {
        Path path = directory("d".repeat(nameBytes), "rwx------").resolve("s".repeat(80));
        ControlSocket.listen(path).close();
        assertThat(path).exists();

        try (ServerSocketChannel server = ControlSocket.listen(path)) {
            assertThat(server.isOpen()).isTrue();
            assertThatThrownBy(() -> ControlSocket.listen(path)).hasMessageContaining("already");
            assertThat(path).exists();
        }
    }

    @Test
    void whereNobodyListensACommandSaysSo() {
        assertThatThrownBy(() -> ControlClient.connect(directory.resolve("none")))
                .isInstanceOfSatisfying(
                        CommandFailure.class,
                        failure -> assertThat(failure.code()).isEqualTo(ExitCode.NO_NODE));
    }
}
