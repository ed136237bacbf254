package example.models;

import static org.assertj.core.api.Assertions.assertThat;

import org.springframework.util.FileSystemUtils;

/** Deploys two versions on three nodes, rolls back, and replaces a node that has lost its disk. */
public final class Demo {
    private Demo() {}

    public static void main(String[] args) throws Exception {
        try (Cluster cluster = new Cluster()) {
            Cluster.Node n1 = cluster.nodes.get(0);
            Cluster.Node n2 = cluster.nodes.get(1);
            Cluster.Node n3 = cluster.nodes.get(2);
            System.out.println("Starting three nodes. Their files and logs are in " + cluster.directory + ".");
            for (Cluster.Node node : cluster.nodes) {
                node.start();
            }
            cluster.nodes.forEach(Cluster.Node::awaitReady);

            assertThat(n1.upload("v1", 1, "bad")).isEqualTo("200");
            assertThat(n2.upload("v2", 2, "bad")).isEqualTo("200");
            cluster.nodes.forEach(node -> node.awaitModel("v2", 2));
            System.out.println("Uploaded v1 to n1, and v2 to n2. All nodes serve v2.");

            assertThat(n3.activate("v1")).isEqualTo("200");
            cluster.nodes.forEach(node -> node.awaitModel("v1", 1));
            System.out.println("Rolled back on n3. All nodes serve v1.");

            n3.kill();
            FileSystemUtils.deleteRecursively(n3.home);
            n3.start();
            System.out.println("Killed n3, deleted its disk, and started it with the same settings and secret.");
            n3.awaitModel("v1", 1);
            n3.awaitMetric("fully_caught_up", 1);
            n1.awaitMetric("voters", 3);
            assertThat(n3.get("/actuator/prometheus")).contains("node=\"n3-");
            System.out.println("n3 has joined under a new id, and serves v1.");

            n1.kill();
            assertThat(n3.upload("v3", 3, "bad")).isEqualTo("200");
            n2.awaitModel("v3", 3);
            System.out.println("Killed n1. The new n3 forms a quorum with n2, and has accepted v3.");
        }
    }
}
