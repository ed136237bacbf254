package example.models;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ClusterIT {
    @Test
    void rollsBackDuringASlowTransferAndServesWithoutAQuorum() throws Exception {
        try (Cluster cluster = new Cluster()) {
            Cluster.Node n1 = cluster.nodes.get(0);
            Cluster.Node n2 = cluster.nodes.get(1);
            Cluster.Node n3 = cluster.nodes.get(2);
            n1.start();
            n2.start();
            n3.start("--replication.settings.file.replication.bandwidth.in=20KB");
            cluster.nodes.forEach(Cluster.Node::awaitReady);
            assertThat(n1.get("/score?text=good")).startsWith("404");

            assertThat(n1.upload("v1", 1, "bad")).isEqualTo("200");
            assertThat(n2.upload("v2", 2, "bad")).isEqualTo("200");
            assertThat(n3.upload("v2", 3, "bad")).startsWith("409");
            assertThat(n3.activate("v3")).startsWith("404");
            cluster.nodes.forEach(node -> node.awaitModel("v2", 2));

            // n3 needs more than six minutes for this version.
            assertThat(n1.upload("v3", 3, "x".repeat(8 << 20))).isEqualTo("200");
            n2.awaitModel("v3", 3);
            n3.awaitModel("v2", 2);
            assertThat(n3.activate("v1")).isEqualTo("200");
            cluster.nodes.forEach(node -> node.awaitModel("v1", 1));
            assertThat(n3.home.resolve("files/models/v3/words")).doesNotExist();

            n1.stop();
            n2.kill();
            n3.awaitMetric("fully_caught_up", 0);
            assertServes(n3);

            n3.kill();
            n3.start();
            n3.awaitReady();
            assertServes(n3);
        }
    }

    private static void assertServes(Cluster.Node node) {
        assertThat(node.get("/score?text=good")).isEqualTo("200 {\"version\":\"v1\",\"score\":1.0}");
        assertThat(node.get("/actuator/health/readiness")).startsWith("200");
        assertThat(node.get("/actuator/health/liveness")).startsWith("200");
    }
}
