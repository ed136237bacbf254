package io.filereplication.config;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.ids.MemberName;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A node without an id in its settings. */
class IdentityTest {
    @TempDir
    Path log;

    private static RaftPeer find(String name, String one, String other) throws Exception {
        return Identity.find(List.of(PeerText.parse(one), PeerText.parse(other)), Set.of(name));
    }

    @ParameterizedTest
    @CsvSource({"files-1, b", "FILES-1, b", "files-1.files.svc.example, b", "files-10, ", "files, "})
    void theMachinesNameWithOrWithoutItsDomainSelectsTheMember(String name, String id) throws Exception {
        RaftPeer found = find(name, "a=127.0.0.1:1:2", "b=files-1.files:1:2");

        assertThat(found == null ? null : found.getId().toString()).isEqualTo(id);
    }

    @ParameterizedTest
    @CsvSource({"n2, n2", "n2.example, n2", "n20, "})
    void theIdSelectsTheMemberIfNoHostHasTheName(String name, String id) throws Exception {
        RaftPeer found = find(name, "n1=127.0.0.1:1:2", "n2=127.0.0.1:3:4");

        assertThat(found == null ? null : found.getId().toString()).isEqualTo(id);
    }

    @Test
    void aHostCountsBeforeAnId() throws Exception {
        assertThat(find("a", "a=b:1:2", "b=a:1:2").getId()).hasToString("b");
        assertThat(find("a", "a=a:1:2", "b=a:3:4")).isNull();
    }

    @Test
    void severalMembersOnOneMachineNeedIds() throws Exception {
        assertThat(find("host", "a=host:1:2", "b=host:3:4")).isNull();
    }

    @Test
    void aNewIdBeginsWithTheNameAndIsKept() throws Exception {
        assertThat(Identity.stored(log)).isNull();

        MemberName name = new MemberName("n1");
        RaftPeerId first = Identity.renew(log, name, RaftPeerId.valueOf("n1"));

        assertThat(first.toString()).matches("n1-[a-z0-9]{5}");
        assertThat(Identity.stored(log)).isEqualTo(first.toString());
        assertThat(Identity.renew(log, name, first).toString())
                .matches("n1-[a-z0-9]{5}")
                .isNotEqualTo(first.toString());
        assertThat(log).isDirectoryNotContaining(file -> file.toString().endsWith(".new"));
    }

    @Test
    void aHostNameThatDoesNotResolveIsStillTheNameOfTheMachine() {
        assertThat(Identity.unresolved(new UnknownHostException("files-1: files-1: Name or service not known")))
                .containsExactly("files-1");
    }
}
