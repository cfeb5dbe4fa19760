package kraft;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.feature.SupportedVersionRange;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.raft.Endpoints;
import org.apache.kafka.raft.ReplicaKey;
import org.apache.kafka.raft.VoterSet;

/** How KRaft names a server. Its port is its id. No address is ever resolved or dialled. */
final class Addresses {
    static final ListenerName LISTENER = new ListenerName("C");

    /** The levels of kraft.version that each server supports. */
    static final SupportedVersionRange VERSIONS = new SupportedVersionRange((short) 0, (short) 1);

    private Addresses() {}

    static InetSocketAddress address(int server) {
        return InetSocketAddress.createUnresolved("n", server);
    }

    /** Returns the server behind a node. The id of the node is not enough: that of a bootstrap server is negative. */
    static int server(Node node) {
        return node.port();
    }

    static VoterSet.VoterNode voter(int server) {
        Endpoints endpoints = Endpoints.fromInetSocketAddresses(Map.of(LISTENER, address(server)));
        return VoterSet.VoterNode.of(ReplicaKey.of(server, new Uuid(server, server)), endpoints, VERSIONS);
    }

    /** Returns the voters as {@code controller.quorum.voters} lists them. */
    static Map<Integer, InetSocketAddress> staticVoters(List<Integer> servers) {
        Map<Integer, InetSocketAddress> voters = new TreeMap<>();
        servers.forEach(server -> voters.put(server, address(server)));
        return voters;
    }

    /** Returns the voters as {@code kafka-storage format --initial-controllers} stores them. */
    static VoterSet initialVoters(List<Integer> servers) {
        Map<Integer, VoterSet.VoterNode> voters = new TreeMap<>();
        servers.forEach(server -> voters.put(server, voter(server)));
        return VoterSet.fromMap(voters);
    }

    /** Returns those whom a server asks for the leader: the others, if there are any. */
    static List<InetSocketAddress> bootstrapServers(int self, List<Integer> servers) {
        return servers.stream().filter(id -> id != self || servers.size() == 1).map(Addresses::address).toList();
    }
}
