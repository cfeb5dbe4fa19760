package sofajraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.alipay.sofa.jraft.FSMCaller;
import com.alipay.sofa.jraft.core.BallotBox;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.storage.LogManager;
import java.nio.ByteBuffer;
import raftdriver.Members;
import raftdriver.Reflect;
import raftdriver.View;

/** Shows a server to a hunt. It shows no followers, because a leader has no match indexes: it counts for each entry. */
final class Views {
    private Views() {}

    static View of(NodeImpl node) {
        boolean hearsLeader = node.getLeaderId() != null && Reflect.<Boolean>call(node, "isCurrentLeaderValid");
        View view = new View().term(Reflect.get(node, "currTerm")).votedFor(Peers.id(Reflect.get(node, "votedId")))
                .role(role(node)).leader(Peers.id(node.getLeaderId()))
                .commit(Reflect.<BallotBox>get(node, "ballotBox").getLastCommittedIndex()).applied(applied(node))
                .more("state", node.getNodeState().name()).more("hears_leader", hearsLeader);
        LogManager log = Reflect.get(node, "logManager");
        for (long index = 1; index <= log.getLastLogIndex(); index++) {
            LogEntry entry = log.getEntry(index);
            if (entry.getType() == EntryType.ENTRY_TYPE_CONFIGURATION) {
                view.entry(entry.getId().getTerm(), Members.voters(Peers.ids(entry.getPeers()))
                        .oldVoters(Peers.ids(entry.getOldPeers())).learners(Peers.ids(entry.getLearners())));
            } else {
                view.entry(entry.getId().getTerm(), command(entry.getData()));
            }
        }
        return view;
    }

    /** The node's own method throws once it has stopped. */
    static long applied(NodeImpl node) {
        return Reflect.<FSMCaller>get(node, "fsmCaller").getLastAppliedIndex();
    }

    static String command(ByteBuffer data) {
        return UTF_8.decode(data.duplicate()).toString();
    }

    private static View.Role role(NodeImpl node) {
        return switch (node.getNodeState()) {
            case STATE_LEADER, STATE_TRANSFERRING -> View.Role.LEADER;
            case STATE_CANDIDATE -> View.Role.CANDIDATE;
            case STATE_FOLLOWER -> Reflect.<Boolean>call(node, "isLearner") ? View.Role.LEARNER : View.Role.FOLLOWER;
            default -> View.Role.STOPPED;
        };
    }
}
