package kraft;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import org.apache.kafka.common.message.VotersRecord;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.raft.ControlRecord;

/**
 * A record of KRaft as an entry of Raft. Control records other than those of the voters are blank.
 *
 * @param command null unless a client has proposed the entry
 * @param voters null unless the entry sets them
 */
record Entry(int term, String command, List<Integer> voters) {
    static List<Entry> of(Iterable<? extends RecordBatch> batches) {
        List<Entry> entries = new ArrayList<>();
        for (RecordBatch batch : batches) {
            for (Record record : batch) {
                int term = batch.partitionLeaderEpoch();
                entries.add(batch.isControlBatch()
                        ? new Entry(term, null, voters(record))
                        : new Entry(term, Utils.utf8(record.value()), null));
            }
        }
        return entries;
    }

    /** Returns the last voters that a log or a snapshot sets. */
    static Optional<List<Integer>> latestVoters(Iterable<? extends RecordBatch> batches) {
        return of(batches).stream().map(Entry::voters).filter(Objects::nonNull).reduce((former, latter) -> latter);
    }

    private static List<Integer> voters(Record control) {
        return ControlRecord.of(control.key(), control.value()).message() instanceof VotersRecord record
                ? record.voters().stream().map(VotersRecord.Voter::voterId).sorted().toList()
                : null;
    }

    /** Returns the entry as tables show it. */
    String words() {
        if (voters != null) {
            return voters.stream().map(String::valueOf).collect(Collectors.joining(",", "{", "}")) + term;
        }
        return (command == null ? "-" : command) + term;
    }
}
