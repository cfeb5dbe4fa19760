package microraft;

import static java.util.stream.Collectors.joining;

import io.microraft.RaftEndpoint;
import io.microraft.model.groupop.UpdateRaftGroupMembersOp;
import io.microraft.model.log.LogEntry;
import io.microraft.model.message.AppendEntriesFailureResponse;
import io.microraft.model.message.AppendEntriesRequest;
import io.microraft.model.message.AppendEntriesSuccessResponse;
import io.microraft.model.message.InstallSnapshotRequest;
import io.microraft.model.message.InstallSnapshotResponse;
import io.microraft.model.message.PreVoteRequest;
import io.microraft.model.message.PreVoteResponse;
import io.microraft.model.message.RaftMessage;
import io.microraft.model.message.VoteRequest;
import io.microraft.model.message.VoteResponse;
import java.util.Collection;
import java.util.List;

/** Messages as tables show them. */
final class Words {
    private Words() {}

    static String of(RaftMessage message) {
        String term = " t" + message.getTerm();
        if (message instanceof PreVoteRequest request) {
            return "pre-vote?" + term + " log " + position(request.getLastLogIndex(), request.getLastLogTerm());
        } else if (message instanceof PreVoteResponse response) {
            return (response.isGranted() ? "pre-vote" : "no pre-vote") + term;
        } else if (message instanceof VoteRequest request) {
            return "vote?" + term + " log " + position(request.getLastLogIndex(), request.getLastLogTerm())
                    + (request.isSticky() ? "" : " transfer");
        } else if (message instanceof VoteResponse response) {
            return (response.isGranted() ? "vote" : "no vote") + term;
        } else if (message instanceof AppendEntriesRequest append) {
            return "append" + term + " " + position(append.getPreviousLogIndex(), append.getPreviousLogTerm())
                    + append.getLogEntries().stream().map(Words::entry).collect(joining(" ", "+[", "]"))
                    + " c" + append.getCommitIndex() + round(append.getQuerySequenceNumber());
        } else if (message instanceof AppendEntriesSuccessResponse ack) {
            return "ack " + ack.getLastLogIndex() + term + round(ack.getQuerySequenceNumber());
        } else if (message instanceof AppendEntriesFailureResponse no) {
            return "no " + Math.max(0, no.getExpectedNextIndex() - 1) + term + round(no.getQuerySequenceNumber());
        } else if (message instanceof InstallSnapshotRequest request) {
            String snapshot = term + " " + position(request.getSnapshotIndex(), request.getSnapshotTerm());
            return request.getSnapshotChunk() == null ? "snapshot" + snapshot
                    : "chunk " + request.getSnapshotChunk().getSnapshotChunkIndex() + snapshot;
        } else if (message instanceof InstallSnapshotResponse wish) {
            return "chunk? " + wish.getRequestedSnapshotChunkIndex() + term + " of " + wish.getSnapshotIndex();
        }
        return "timeout now" + term;
    }

    private static String position(long index, int term) {
        return index == 0 ? "start" : index + "@" + term;
    }

    private static String round(long round) {
        return round == 0 ? "" : " r" + round;
    }

    private static String entry(LogEntry entry) {
        if (entry.getOperation() instanceof UpdateRaftGroupMembersOp change) {
            Collection<RaftEndpoint> voters = change.getVotingMembers();
            List<RaftEndpoint> learners = change.getMembers().stream().filter(it -> !voters.contains(it)).toList();
            return "{" + ids(voters) + (learners.isEmpty() ? "" : "+" + ids(learners)) + "}" + entry.getTerm();
        }
        return (entry.getOperation() instanceof String command ? command : "-") + entry.getTerm();
    }

    private static String ids(Collection<RaftEndpoint> servers) {
        return Endpoint.ids(servers).stream().sorted().map(String::valueOf).collect(joining(","));
    }
}
