package io.filereplication.deploy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.fabric8.kubernetes.api.model.Container;
import io.fabric8.kubernetes.api.model.Probe;
import io.fabric8.kubernetes.api.model.Service;
import io.fabric8.kubernetes.api.model.Volume;
import io.fabric8.kubernetes.api.model.apps.StatefulSet;
import io.fabric8.kubernetes.api.model.apps.StatefulSetSpec;
import io.fabric8.kubernetes.api.model.networking.v1.NetworkPolicy;
import io.fabric8.kubernetes.api.model.policy.v1.PodDisruptionBudget;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.exc.UnrecognizedPropertyException;

/**
 * docs/deploy/kubernetes.yaml has only fields that Kubernetes knows, and the rules without which a group never forms or
 * loses files.
 */
class KubernetesManifestsTest {
    static final Path FILE = Path.of("../docs/deploy/kubernetes.yaml");

    private KubernetesManifests manifests;
    private StatefulSetSpec set;

    @BeforeEach
    void read() throws Exception {
        manifests = KubernetesManifests.read(FILE);
        set = manifests.only(StatefulSet.class).getSpec();
    }

    @Test
    void nodesFindOneAnotherBeforeTheyAreReady() {
        Service service = manifests.only(Service.class);

        assertThat(set.getPodManagementPolicy()).isEqualTo("Parallel");
        assertThat(service.getSpec().getClusterIP()).isEqualTo("None");
        assertThat(service.getSpec().getPublishNotReadyAddresses()).isTrue();
        assertThat(set.getServiceName()).isEqualTo(service.getMetadata().getName());
        Map<String, String> labels = set.getTemplate().getMetadata().getLabels();
        assertThat(labels)
                .isEqualTo(service.getSpec().getSelector())
                .isEqualTo(set.getSelector().getMatchLabels())
                .isEqualTo(manifests
                        .only(NetworkPolicy.class)
                        .getSpec()
                        .getPodSelector()
                        .getMatchLabels());
        for (int pod = 0; pod < set.getReplicas(); pod++) {
            String name = manifests.only(StatefulSet.class).getMetadata().getName() + "-" + pod;
            assertThat(manifests.container().getArgs())
                    .contains("--peer=" + name + "=" + name + "."
                            + service.getMetadata().getName() + ":6001:6002");
        }
    }

    @Test
    void enablingS3DoesNotPassItsGuardUnseen() {
        assertThat(manifests.container().getArgs()).noneMatch(argument -> argument.contains("node.s3.insecure"));
    }

    @Test
    void onlyOneNodeIsTakenAwayAtATime() {
        PodDisruptionBudget budget = manifests.only(PodDisruptionBudget.class);

        assertThat(budget.getSpec().getMaxUnavailable().getIntVal()).isEqualTo(1);
        assertThat(budget.getSpec().getSelector()).isEqualTo(set.getSelector());
    }

    @Test
    void aMissingLeaderNeverRestartsANode() {
        Container container = manifests.container();

        assertThat(container.getLivenessProbe().getHttpGet().getPath()).isEqualTo("/health");
        assertThat(container.getStartupProbe().getHttpGet().getPath()).isEqualTo("/health");
        assertThat(container.getReadinessProbe().getHttpGet().getPath()).isEqualTo("/ready");
        for (Probe probe :
                new Probe[] {container.getLivenessProbe(), container.getStartupProbe(), container.getReadinessProbe()
                }) {
            assertThat(container.getPorts())
                    .anyMatch(port ->
                            port.getName().equals(probe.getHttpGet().getPort().getStrVal()));
        }
    }

    @Test
    void aNodeWritesOnlyToItsVolumesAndNobodyElseReadsTheSecret() {
        assertThat(manifests.container().getSecurityContext().getReadOnlyRootFilesystem())
                .isTrue();
        assertThat(set.getTemplate().getSpec().getSecurityContext().getFsGroup())
                .isPositive();
        Volume secret = set.getTemplate().getSpec().getVolumes().stream()
                .filter(volume -> volume.getSecret() != null)
                .findFirst()
                .orElseThrow();
        assertThat(secret.getSecret().getDefaultMode()).isEqualTo(0440);
        assertThat(set.getVolumeClaimTemplates())
                .extracting(claim -> claim.getMetadata().getName())
                .containsExactly("files", "raft");
        assertThat(manifests.container().getVolumeMounts())
                .extracting(mount -> mount.getMountPath())
                .containsExactlyInAnyOrder("/files", "/raft", "/secret", "/tmp");
    }

    /** By default, each mount lets the group write to all files, also to those that the node keeps private. */
    @Test
    void aReplacedPodFindsTheModesOfItsFilesUnchanged() {
        assertThat(set.getTemplate().getSpec().getSecurityContext().getFsGroupChangePolicy())
                .isEqualTo("OnRootMismatch");
    }

    /** Checks that the parser is strict. */
    @Test
    void aFieldThatKubernetesDoesNotKnowIsAnError(@TempDir Path home) throws Exception {
        String wrong = Files.readString(FILE).replace("readOnlyRootFilesystem", "readOnlyRootFileSystem");

        assertThatThrownBy(() -> KubernetesManifests.read(Files.writeString(home.resolve("wrong.yaml"), wrong)))
                .isInstanceOf(UnrecognizedPropertyException.class)
                .hasMessageContaining("readOnlyRootFileSystem");
    }
}
