package sofajraft;

import static java.util.stream.Collectors.joining;

import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.RaftOutter.EntryMeta;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowResponse;
import com.google.protobuf.Message;
import java.util.List;
import java.util.StringJoiner;

/** Messages as tables show them. */
final class Words {
    private Words() {}

    static String request(Message request) {
        if (request instanceof RequestVoteRequest vote) {
            return (vote.getPreVote() ? "pre-vote? t" : "vote? t") + vote.getTerm()
                    + " log " + position(vote.getLastLogIndex(), vote.getLastLogTerm());
        } else if (request instanceof AppendEntriesRequest append) {
            // A probe looks for the place where two logs agree, and differs from a heartbeat by its empty data.
            String kind = append.getEntriesCount() > 0 ? "append" : append.hasData() ? "probe" : "heartbeat";
            return kind + " t" + append.getTerm() + " " + position(append.getPrevLogIndex(), append.getPrevLogTerm())
                    + entries(append) + " c" + append.getCommittedIndex();
        }
        return "timeout now t" + ((TimeoutNowRequest) request).getTerm();
    }

    static String reply(Message request, Message reply) {
        if (reply instanceof RequestVoteResponse vote && !vote.hasErrorResponse()) {
            String kind = ((RequestVoteRequest) request).getPreVote() ? "pre-vote" : "vote";
            return (vote.getGranted() ? "" : "no ") + kind + " t" + vote.getTerm();
        } else if (reply instanceof AppendEntriesResponse ack && !ack.hasErrorResponse()) {
            AppendEntriesRequest append = (AppendEntriesRequest) request;
            long last = append.getPrevLogIndex() + append.getEntriesCount();
            return (ack.getSuccess() ? "ack " + last : "no " + append.getPrevLogIndex()) + " t" + ack.getTerm();
        } else if (reply instanceof TimeoutNowResponse answer && !answer.hasErrorResponse()) {
            return (answer.getSuccess() ? "campaigns t" : "no campaign t") + answer.getTerm();
        }
        return "error";
    }

    private static String position(long index, long term) {
        return index == 0 ? "start" : index + "@" + term;
    }

    private static String entries(AppendEntriesRequest append) {
        StringJoiner entries = new StringJoiner(" ", "+[", "]").setEmptyValue("");
        int offset = 0;
        for (EntryMeta entry : append.getEntriesList()) {
            int end = offset + (int) entry.getDataLen();
            String command = append.getData().substring(offset, end).toStringUtf8();
            entries.add((entry.getPeersCount() > 0 ? members(entry) : command) + entry.getTerm());
            offset = end;
        }
        return entries.toString();
    }

    private static String members(EntryMeta entry) {
        String old = entry.getOldPeersCount() > 0 ? ids(entry.getOldPeersList()) + ">" : "";
        String learners = entry.getLearnersCount() > 0 ? "+" + ids(entry.getLearnersList()) : "";
        return "{" + old + ids(entry.getPeersList()) + learners + "}";
    }

    private static String ids(List<String> peers) {
        return peers.stream().map(PeerId::parsePeer).map(Peers::id).sorted().map(String::valueOf).collect(joining(","));
    }
}
