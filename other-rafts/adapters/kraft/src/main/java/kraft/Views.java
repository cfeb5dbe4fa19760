package kraft;

import java.util.Optional;
import org.apache.kafka.raft.CandidateState;
import org.apache.kafka.raft.ElectionState;
import org.apache.kafka.raft.EpochState;
import org.apache.kafka.raft.FollowerState;
import org.apache.kafka.raft.Internals;
import org.apache.kafka.raft.LeaderState;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.ProspectiveState;
import org.apache.kafka.raft.ReplicaKey;
import org.apache.kafka.raft.internals.EpochElection;
import org.apache.kafka.server.common.OffsetAndEpoch;
import raftdriver.Members;
import raftdriver.Reflect;
import raftdriver.View;

/** KRaft's state in the terms of the paper: an epoch is a term, and the high watermark is the commit index. */
final class Views {
    private Views() {}

    static View of(int self, EpochState state, MemoryLog log, StateMachine.Image machine) {
        ElectionState election = state.election();
        // KRaft replaces the vote of a winner by the fact that it leads.
        int vote = election.isLeader(self) ? self : election.optionalVotedKey().map(ReplicaKey::id).orElse(0);
        View view = new View().term(state.epoch()).votedFor(vote)
                .commit(log.highWatermark().offset()).applied(machine.index()).commands(machine.commands())
                .more("state", state.name()).more("high watermark", offset(state.highWatermark(), -1));
        addLog(view, log);
        if (state instanceof LeaderState<?> leader) {
            addLeader(view, self, leader);
        } else if (state instanceof ProspectiveState prospective) {
            addVotes(view.role(View.Role.PRE_CANDIDATE), prospective.epochElection());
        } else if (state instanceof CandidateState candidate) {
            addVotes(view.role(View.Role.CANDIDATE), candidate.epochElection());
        } else if (state instanceof FollowerState follower) {
            view.leader(follower.leaderId()).more("has fetched", hasFetched(follower));
            follower.fetchingSnapshot()
                    .ifPresent(it -> view.more("fetching", it.snapshotId() + " " + it.sizeInBytes()));
        }
        return view;
    }

    /** Tells whether a follower has had a reply of its leader. From then on it refuses pre-votes. */
    static boolean hasFetched(FollowerState follower) {
        return Reflect.get(follower, "hasFetchedFromLeader");
    }

    private static void addLog(View view, MemoryLog log) {
        log.base().ifPresent(snapshot -> {
            OffsetAndEpoch id = snapshot.snapshotId();
            Entry.latestVoters(snapshot.records().batches()).ifPresentOrElse(
                    ids -> view.snapshot(id.offset(), id.epoch(), Members.voters(ids)),
                    () -> view.snapshot(id.offset(), id.epoch()));
        });
        for (Entry entry : Entry.of(log.batches())) {
            if (entry.voters() == null) {
                view.entry(entry.term(), entry.command());
            } else {
                view.entry(entry.term(), Members.voters(entry.voters()));
            }
        }
    }

    private static void addVotes(View view, EpochElection election) {
        view.more("granted", election.grantingVoters()).more("rejected", election.rejectingVoters());
    }

    private static void addLeader(View view, int self, LeaderState<?> leader) {
        view.role(View.Role.LEADER).leader(self).more("has quorum", Timers.hasQuorum(leader));
        Internals.voters(leader).forEach((id, voter) -> {
            if (id != self) {
                // A fetch offset before the leader's first entry commits nothing. A voter may have sent it before the
                // election was over, and then a hunt does not count it as an acknowledgement.
                long fetched = offset(voter.endOffset(), 0);
                view.follower(id, fetched > leader.epochStartOffset() ? fetched : 0, fetched + 1);
            }
        });
    }

    private static long offset(Optional<LogOffsetMetadata> metadata, long otherwise) {
        return metadata.map(LogOffsetMetadata::offset).orElse(otherwise);
    }
}
