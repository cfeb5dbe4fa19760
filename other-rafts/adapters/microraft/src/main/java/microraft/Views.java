package microraft;

import io.microraft.RaftEndpoint;
import io.microraft.RaftNodeStatus;
import io.microraft.RaftRole;
import io.microraft.impl.RaftNodeImpl;
import io.microraft.impl.log.RaftLog;
import io.microraft.impl.state.RaftState;
import io.microraft.model.groupop.UpdateRaftGroupMembersOp;
import io.microraft.model.log.LogEntry;
import io.microraft.model.log.RaftGroupMembersView;
import java.util.Collection;
import raftdriver.Members;
import raftdriver.View;

/** Shows a server to a hunt. A check would need more, and would never end: messages have sequence numbers. */
final class Views {
    private Views() {}

    static View of(RaftNodeImpl raft) {
        RaftState state = raft.state();
        View view = new View().term(state.term()).votedFor(Endpoint.id(state.votedEndpoint())).role(role(raft))
                .leader(Endpoint.id(state.leader())).commit(state.commitIndex()).applied(state.lastApplied());
        addLog(view, state.log());
        if (state.leaderState() == null) {
            return view.more("leader_silent", raft.isLeaderHeartbeatTimeoutElapsed());
        }
        state.leaderState().getFollowerStates().forEach(
                (peer, follower) -> view.follower(Endpoint.id(peer), follower.matchIndex(), follower.nextIndex()));
        return view;
    }

    private static Enum<?> role(RaftNodeImpl raft) {
        RaftState state = raft.state();
        if (raft.getStatus() == RaftNodeStatus.TERMINATED) {
            return View.Role.STOPPED;
        }
        boolean asks = state.role() == RaftRole.FOLLOWER && state.preCandidateState() != null;
        return asks ? View.Role.PRE_CANDIDATE : state.role();
    }

    private static void addLog(View view, RaftLog log) {
        if (log.snapshotIndex() > 0) {
            RaftGroupMembersView stored = log.snapshotEntry().getGroupMembersView();
            view.snapshot(log.snapshotIndex(), log.snapshotEntry().getTerm(),
                    members(stored.getMembers(), stored.getVotingMembers()));
        }
        for (long index = log.snapshotIndex() + 1; index <= log.lastLogOrSnapshotIndex(); index++) {
            LogEntry entry = log.getLogEntry(index);
            if (entry.getOperation() instanceof UpdateRaftGroupMembersOp change) {
                view.entry(entry.getTerm(), members(change.getMembers(), change.getVotingMembers()));
            } else {
                view.entry(entry.getTerm(), entry.getOperation() instanceof String command ? command : null);
            }
        }
    }

    private static Members members(Collection<RaftEndpoint> all, Collection<RaftEndpoint> voters) {
        return Members.voters(Endpoint.ids(voters))
                .learners(Endpoint.ids(all.stream().filter(server -> !voters.contains(server)).toList()));
    }
}
