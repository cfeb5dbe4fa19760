package kraft;

import java.util.Locale;
import java.util.stream.Collectors;
import org.apache.kafka.common.message.BeginQuorumEpochRequestData;
import org.apache.kafka.common.message.BeginQuorumEpochResponseData;
import org.apache.kafka.common.message.EndQuorumEpochRequestData;
import org.apache.kafka.common.message.EndQuorumEpochResponseData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.FetchSnapshotRequestData;
import org.apache.kafka.common.message.FetchSnapshotResponseData;
import org.apache.kafka.common.message.VoteRequestData;
import org.apache.kafka.common.message.VoteResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.FetchResponse;

/** Messages as tables show them. Each is about one partition of one topic. */
final class Words {
    private Words() {}

    static String request(ApiMessage request) {
        if (request instanceof VoteRequestData data) {
            var vote = data.topics().get(0).partitions().get(0);
            return (vote.preVote() ? "pre-vote? t" : "vote? t") + vote.replicaEpoch()
                    + " log " + position(vote.lastOffset(), vote.lastOffsetEpoch());
        } else if (request instanceof FetchRequestData data) {
            var fetch = data.topics().get(0).partitions().get(0);
            return "fetch t" + fetch.currentLeaderEpoch()
                    + " after " + position(fetch.fetchOffset(), fetch.lastFetchedEpoch())
                    + commit(fetch.highWatermark());
        } else if (request instanceof FetchSnapshotRequestData data) {
            var fetch = data.topics().get(0).partitions().get(0);
            return "fetch snapshot t" + fetch.currentLeaderEpoch() + " "
                    + position(fetch.snapshotId().endOffset(), fetch.snapshotId().epoch())
                    + " byte " + fetch.position();
        } else if (request instanceof BeginQuorumEpochRequestData data) {
            return "begin t" + data.topics().get(0).partitions().get(0).leaderEpoch();
        } else if (request instanceof EndQuorumEpochRequestData data) {
            return "end t" + data.topics().get(0).partitions().get(0).leaderEpoch();
        }
        return name(ApiKeys.forId(request.apiKey())) + "?";
    }

    static String reply(ApiMessage request, ApiMessage reply) {
        if (reply instanceof VoteResponseData data) {
            var vote = data.topics().get(0).partitions().get(0);
            boolean isPreVote = ((VoteRequestData) request).topics().get(0).partitions().get(0).preVote();
            String kind = (vote.voteGranted() ? "" : "no ") + (isPreVote ? "pre-vote" : "vote");
            return answer(kind, vote.errorCode(), vote.leaderEpoch(), vote.leaderId());
        } else if (reply instanceof FetchResponseData data) {
            return fetched(((FetchRequestData) request).topics().get(0).partitions().get(0), partition(data));
        } else if (reply instanceof FetchSnapshotResponseData data) {
            return chunk(data.topics().get(0).partitions().get(0));
        } else if (reply instanceof BeginQuorumEpochResponseData data) {
            var begun = data.topics().get(0).partitions().get(0);
            return answer("begun", begun.errorCode(), begun.leaderEpoch(), begun.leaderId());
        } else if (reply instanceof EndQuorumEpochResponseData data) {
            var ended = data.topics().get(0).partitions().get(0);
            return answer("ended", ended.errorCode(), ended.leaderEpoch(), ended.leaderId());
        }
        return name(ApiKeys.forId(reply.apiKey()));
    }

    /** Returns the error with which a server has answered a fetch of entries or of a snapshot, or else NONE. */
    static Errors errorOfFetch(ApiMessage reply) {
        if (reply instanceof FetchResponseData data && !data.responses().isEmpty()) {
            return Errors.forCode(partition(data).errorCode());
        } else if (reply instanceof FetchSnapshotResponseData data && !data.topics().isEmpty()) {
            return Errors.forCode(data.topics().get(0).partitions().get(0).errorCode());
        }
        return Errors.NONE;
    }

    private static FetchResponseData.PartitionData partition(FetchResponseData reply) {
        return reply.responses().get(0).partitions().get(0);
    }

    private static String fetched(FetchRequestData.FetchPartition fetch, FetchResponseData.PartitionData reply) {
        int term = reply.currentLeader().leaderEpoch();
        if (reply.errorCode() != Errors.NONE.code()) {
            return answer("no entries", reply.errorCode(), term, reply.currentLeader().leaderId());
        } else if (reply.divergingEpoch().epoch() >= 0) {
            return "diverges t" + term + ", try after "
                    + position(reply.divergingEpoch().endOffset(), reply.divergingEpoch().epoch());
        } else if (reply.snapshotId().epoch() >= 0) {
            return "take snapshot t" + term + " "
                    + position(reply.snapshotId().endOffset(), reply.snapshotId().epoch());
        }
        String entries = Entry.of(FetchResponse.recordsOrFail(reply).batches()).stream()
                .map(Entry::words)
                .collect(Collectors.joining(" "));
        return "append t" + term + " " + position(fetch.fetchOffset(), fetch.lastFetchedEpoch())
                + "+[" + entries + "]" + commit(reply.highWatermark());
    }

    private static String chunk(FetchSnapshotResponseData.PartitionSnapshot reply) {
        int term = reply.currentLeader().leaderEpoch();
        if (reply.errorCode() != Errors.NONE.code()) {
            return answer("no snapshot", reply.errorCode(), term, reply.currentLeader().leaderId());
        }
        return "snapshot t" + term + " " + position(reply.snapshotId().endOffset(), reply.snapshotId().epoch())
                + " byte " + reply.position();
    }

    private static String answer(String kind, short errorCode, int term, int leader) {
        Errors error = Errors.forCode(errorCode);
        return kind + " t" + term + (leader < 0 ? "" : ", leader n" + leader)
                + (error == Errors.NONE ? "" : ", " + name(error));
    }

    private static String name(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT).replace('_', ' ');
    }

    private static String position(long index, int term) {
        return index == 0 ? "start" : index + "@" + term;
    }

    /** A server that has not learned a high watermark since it started or began to lead sends -1. */
    private static String commit(long highWatermark) {
        return highWatermark < 0 ? "" : " c" + highWatermark;
    }
}
