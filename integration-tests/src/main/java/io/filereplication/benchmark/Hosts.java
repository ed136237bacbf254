package io.filereplication.benchmark;

import java.util.List;
import java.util.stream.Stream;

/** The machines on which the nodes of a {@link NodeGroup} run, by the number of the node. */
interface Hosts {
    /** Every node runs on this machine's loopback interface. */
    Hosts LOOPBACK = new Hosts() {
        @Override
        public String peer(int number) {
            return ChildNode.newPeer(number);
        }

        @Override
        public List<String> launcher(int number) {
            return List.of();
        }
    };

    /** The same hosts, whose nodes run without TLS. */
    static Hosts withoutTls(Hosts hosts) {
        return new Hosts() {
            @Override
            public String peer(int number) {
                return hosts.peer(number);
            }

            @Override
            public List<String> launcher(int number) {
                return Stream.concat(hosts.launcher(number).stream(), Stream.of("env", NodeMain.NO_TLS + "=true"))
                        .toList();
            }
        };
    }

    /** The id and addresses for a new node, in the form of {@link NodeMain}. */
    String peer(int number);

    /** The words before a command that make it run on this host. */
    List<String> launcher(int number);
}
