package kraft;

import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.raft.Batch;
import org.apache.kafka.raft.BatchReader;
import org.apache.kafka.raft.RaftClient;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.snapshot.SnapshotReader;

/** The list of the applied commands. It is not durable. */
final class StateMachine implements RaftClient.Listener<String> {
    /** The commands up to an entry, which is named by its index and its term. */
    record Image(OffsetAndEpoch last, List<String> commands) {
        long index() {
            return last.offset();
        }
    }

    private Image present = new Image(new OffsetAndEpoch(0, 0), List.of());
    private Image previous = present;

    Image present() {
        return present;
    }

    /** Returns the state before the last batch. */
    Image previous() {
        return previous;
    }

    @Override
    public void handleCommit(BatchReader<String> reader) {
        try (reader) {
            while (reader.hasNext()) {
                Batch<String> batch = reader.next();
                List<String> commands = new ArrayList<>(present.commands());
                commands.addAll(batch.records());
                previous = present;
                present = new Image(new OffsetAndEpoch(batch.lastOffset() + 1, batch.epoch()), commands);
            }
        }
    }

    @Override
    public void handleLoadSnapshot(SnapshotReader<String> reader) {
        try (reader) {
            List<String> commands = new ArrayList<>();
            reader.forEachRemaining(batch -> commands.addAll(batch.records()));
            present = new Image(reader.snapshotId(), commands);
            previous = present;
        }
    }

    @Override
    public void handleLoadBootstrap(SnapshotReader<String> reader) {
        reader.close(); // It has only the first voters.
    }
}
