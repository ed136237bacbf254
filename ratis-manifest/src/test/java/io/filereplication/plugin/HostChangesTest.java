package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.InstanceOfAssertFactories.LIST;
import static org.assertj.core.api.InstanceOfAssertFactories.type;

import io.filereplication.wire.ClusterSecrets;
import io.filereplication.workaround.RaftInterceptors.OwnCalls;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.List;
import java.util.regex.Pattern;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.server.GrpcServices;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyServerBuilder;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The table "Interceptors and reflection" tells an adopter what acts on the program's own groups. */
@Tag("slow")
class HostChangesTest {
    private static final Pattern TABLE = Pattern.compile("(?m)^\\| groups \\| interceptors \\|\\R(?:\\|.*\\R)+");
    private static final Pattern CLASS_NAME = Pattern.compile("`([A-Z]\\w+)`");

    @Test
    void theTableHasExactlyTheInstalledInterceptors(@TempDir Path directory) throws Exception {
        List<String> documented = TABLE.matcher(Files.readString(Path.of("../docs/internals/ratis.md")))
                .results()
                .flatMap(table -> CLASS_NAME.matcher(table.group()).results())
                .map(name -> name.group(1))
                .toList();
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        Parameters parameters = new Parameters();
        NettyServerBuilder neverStarted = NettyServerBuilder.forPort(0);

        try (var _ = FileReplicationPlugin.newBuilder()
                .setServerId(member.peer().getId())
                .setProperties(OwnedServer.ownProperties(member.properties()))
                .setParameters(parameters)
                .setSecrets(ClusterSecrets.fromFile(member.data().resolve("secret")))
                .shipSnapshots()
                .tlsFromSecret()
                .build()) {
            GrpcConfigKeys.Server.servicesCustomizer(parameters)
                    .customize(neverStarted, EnumSet.allOf(GrpcServices.Type.class));
        }

        // gRPC's builder has no getter for its interceptors. The only one passes each call through all of ours.
        assertThat(neverStarted)
                .extracting("serverImplBuilder.interceptors", LIST)
                .singleElement(type(OwnCalls.class))
                .extracting(OwnCalls::chain, LIST)
                .extracting(interceptor -> interceptor.getClass().getSimpleName())
                .isNotEmpty()
                .hasSameElementsAs(documented);
    }
}
