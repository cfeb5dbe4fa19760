package microraft;

import static io.microraft.MembershipChangeMode.ADD_LEARNER;
import static io.microraft.MembershipChangeMode.ADD_OR_PROMOTE_TO_FOLLOWER;
import static io.microraft.MembershipChangeMode.REMOVE_MEMBER;

import io.microraft.MembershipChangeMode;
import io.microraft.QueryPolicy;
import io.microraft.RaftConfig;
import io.microraft.RaftEndpoint;
import io.microraft.RaftNode;
import io.microraft.RaftRole;
import io.microraft.impl.RaftNodeImpl;
import io.microraft.impl.handler.InstallSnapshotRequestHandler;
import io.microraft.impl.log.RaftLog;
import io.microraft.impl.task.HeartbeatTask;
import io.microraft.impl.task.LeaderBackoffResetTask;
import io.microraft.impl.task.LeaderElectionTimeoutTask;
import io.microraft.impl.task.PreVoteTimeoutTask;
import io.microraft.impl.task.TransferLeadershipTask;
import io.microraft.model.groupop.UpdateRaftGroupMembersOp;
import io.microraft.model.log.SnapshotChunk;
import io.microraft.model.message.InstallSnapshotRequest;
import io.microraft.model.message.RaftMessage;
import io.microraft.transport.Transport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import raftdriver.Host;
import raftdriver.Server;
import raftdriver.View;

/** One MicroRaft server, from a start to the next crash. */
final class Node implements Server, Transport {
    // A tenth of the entries between two snapshots trails a snapshot, so one does here.
    private static final RaftConfig CONFIG =
            RaftConfig.newBuilder().setCommitCountToTakeSnapshot(19).setMaxPendingLogEntryCount(100).build();
    private static final Duration SILENCE = Duration.ofSeconds(CONFIG.getLeaderHeartbeatTimeoutSecs());
    private static final int BACKOFF_ROUNDS_PER_HEARTBEAT = 8;
    private static final int LAST_EARLY_VOTER = 3;

    private final Host host;
    private final Timers timers;
    private final Machine machine = new Machine(this::removedUpTo);
    private final RaftNodeImpl raft;

    Node(Host host, boolean hasNewcomers, boolean goesOn) {
        this.host = host;
        timers = new Timers(host, goesOn);
        Store store = new Store(host.disk());
        Endpoint self = new Endpoint(host.id());
        List<RaftEndpoint> founders = Endpoint.all(host.servers());
        if (hasNewcomers && founders.size() > LAST_EARLY_VOTER) {
            // The checker takes all servers for voters until an entry says otherwise.
            founders = founders.subList(0, LAST_EARLY_VOTER - 1);
            if (store.isEmpty() && host.id() <= LAST_EARLY_VOTER) {
                store.storeGrowth(self, founders, new Endpoint(LAST_EARLY_VOTER));
            }
        }
        RaftNode.RaftNodeBuilder builder = RaftNode.newBuilder().setGroupId("group").setConfig(CONFIG)
                .setExecutor(timers).setTransport(this).setStateMachine(machine).setStore(store)
                .setClock(host.time()).setRandom(host.random());
        if (store.isEmpty()) {
            builder.setLocalEndpoint(self).setInitialGroupMembers(founders);
        } else {
            builder.setRestoredState(store.restore());
        }
        raft = (RaftNodeImpl) builder.build();
        raft.start();
    }

    @Override
    public void send(RaftEndpoint target, RaftMessage message) {
        // A follower that completes a snapshot while it knows no leader acknowledges it to null.
        if (target != null) {
            host.send(Endpoint.id(target), message).term(raft.state().term()).text(() -> Words.of(message));
        }
    }

    @Override
    public boolean isReachable(RaftEndpoint endpoint) {
        return true;
    }

    @Override
    public void receive(int from, String text) {
        RaftMessage message = Wire.decode(text);
        if (message instanceof InstallSnapshotRequest offer && offer.getSnapshotChunk() == null) {
            // A leader repeats its offer after a pause. No other input lets the requests for chunks time out.
            timers.exhaust(InstallSnapshotRequestHandler.class);
        }
        raft.handle(message);
    }

    @Override
    public void electionTimeout() {
        leaderSilent();
        if (raft.state().role() == RaftRole.CANDIDATE) {
            timers.fire(LeaderElectionTimeoutTask.class);
            return;
        }
        // The timers of earlier terms do nothing.
        boolean hasFired = raft.state().preCandidateState() != null;
        while (hasFired && host.sends() == 0) {
            hasFired = timers.fire(PreVoteTimeoutTask.class);
        }
        if (host.sends() == 0) {
            timers.fire(HeartbeatTask.class);
        }
    }

    @Override
    public void leaderSilent() {
        host.time().skip(SILENCE);
    }

    /** Runs the timers of one heartbeat period. The clock stands still, so the leader does not miss its quorum. */
    @Override
    public void heartbeat() {
        for (int round = 0; round < BACKOFF_ROUNDS_PER_HEARTBEAT; round++) {
            timers.fire(LeaderBackoffResetTask.class);
        }
        timers.fire(HeartbeatTask.class);
        timers.fire(TransferLeadershipTask.class);
    }

    @Override
    public void checkQuorum() {
        host.time().skip(SILENCE.dividedBy(2));
        timers.fire(HeartbeatTask.class);
    }

    @Override
    public void propose(String command) {
        raft.replicate(command);
    }

    @Override
    public void snapshot() {
        raft.takeSnapshot();
    }

    @Override
    public void read(long id) {
        raft.query(Machine.Operation.READ, QueryPolicy.LINEARIZABLE, Optional.empty(), Optional.empty())
                .whenComplete((answer, failure) -> {
                    if (failure == null) {
                        host.answerRead(id, answer.getCommitIndex());
                    } else {
                        host.refuseRead(id);
                    }
                });
    }

    @Override
    public void transfer(int to) {
        raft.transferLeadership(new Endpoint(to));
    }

    @Override
    public void endTransfer() {
        timers.exhaust(TransferLeadershipTask.class);
    }

    /** Takes one step towards these members. MicroRaft cannot demote a voter, so that is a removal. */
    @Override
    public void changeMembers(List<Integer> voters, List<Integer> learners) {
        List<Integer> removed = removedUpTo(raft.state().log().lastLogOrSnapshotIndex());
        for (int id : host.servers()) {
            Endpoint server = new Endpoint(id);
            boolean votes = raft.state().isVotingMember(server);
            boolean isMember = raft.state().isKnownMember(server);
            MembershipChangeMode mode;
            if (voters.contains(id)) {
                mode = votes ? null : ADD_OR_PROMOTE_TO_FOLLOWER;
            } else if (learners.contains(id) && !votes) {
                mode = isMember ? null : ADD_LEARNER;
            } else {
                mode = isMember ? REMOVE_MEMBER : null;
            }
            // A server ends when it applies its removal, so it cannot come back under its name.
            if (mode != null && !removed.contains(id)) {
                raft.changeMembership(server, mode, raft.getCommittedMembers().getLogIndex());
                return;
            }
        }
    }

    private List<Integer> removedUpTo(long last) {
        RaftLog log = raft.state().log();
        List<Integer> removed = new ArrayList<>();
        if (log.snapshotEntry().getOperation() instanceof List<?> chunks) {
            removed.addAll(((Machine.Removed) ((SnapshotChunk) chunks.get(1)).getOperation()).servers());
        }
        for (long index = log.snapshotIndex() + 1; index <= last; index++) {
            if (log.getLogEntry(index).getOperation() instanceof UpdateRaftGroupMembersOp change
                    && change.getMode() == REMOVE_MEMBER) {
                removed.add(Endpoint.id(change.getEndpoint()));
            }
        }
        return removed;
    }

    @Override
    public View view() {
        return Views.of(raft).commands(machine.commands());
    }
}
