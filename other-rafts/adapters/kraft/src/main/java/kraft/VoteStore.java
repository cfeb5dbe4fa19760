package kraft;

import java.nio.file.Path;
import java.util.Optional;
import org.apache.kafka.raft.ElectionState;
import org.apache.kafka.raft.QuorumStateStore;
import org.apache.kafka.raft.generated.QuorumStateData;
import org.apache.kafka.server.common.KRaftVersion;
import raftdriver.Disk;

/** The term, the vote and the leader on the disk. It keeps the fields of Kafka's file, and is replaced in one write. */
record VoteStore(Disk disk) implements QuorumStateStore {
    private static final String KEY = "quorum-state";

    @Override
    public Optional<ElectionState> readElectionState() {
        return Optional.ofNullable(disk.<String>load(KEY, null))
                .map(text -> text.split(" "))
                .map(parts -> Wire.decode(parts[1], new QuorumStateData(), Short.parseShort(parts[0])))
                .map(ElectionState::fromQuorumStateData);
    }

    @Override
    public void writeElectionState(ElectionState state, KRaftVersion level) {
        short version = level.quorumStateVersion();
        disk.store(KEY, version + " " + Wire.encode(state.toQuorumStateData(version), version));
    }

    @Override
    public Path path() {
        return Path.of(KEY);
    }

    @Override
    public void clear() {
        disk.remove(KEY);
    }
}
