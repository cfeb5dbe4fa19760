package sofajraft;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.entity.PeerId;
import java.util.List;

/** Servers as sofa-jraft names them. The port is the id, and nobody connects to it. */
final class Peers {
    private Peers() {}

    static PeerId of(int id) {
        return new PeerId("n", id);
    }

    /** Returns the id, or 0 for nobody. */
    static int id(PeerId peer) {
        return peer == null ? 0 : peer.getPort();
    }

    static List<Integer> ids(List<PeerId> peers) {
        return peers == null ? List.of() : peers.stream().map(Peers::id).toList();
    }

    static Configuration configuration(List<Integer> voters, List<Integer> learners) {
        return new Configuration(voters.stream().map(Peers::of).toList(), learners.stream().map(Peers::of).toList());
    }
}
