package microraft;

import io.microraft.MembershipChangeMode;
import io.microraft.RaftEndpoint;
import io.microraft.model.RaftModelFactory;
import io.microraft.model.impl.DefaultRaftModelFactory;
import io.microraft.model.log.LogEntry;
import io.microraft.model.log.RaftGroupMembersView;
import io.microraft.model.log.SnapshotChunk;
import io.microraft.model.log.SnapshotEntry;
import io.microraft.model.persistence.RaftEndpointPersistentState;
import io.microraft.model.persistence.RaftTermPersistentState;
import io.microraft.persistence.RaftStore;
import io.microraft.persistence.RestoredRaftState;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import raftdriver.Disk;

/** A store on the host's disk. Entries and chunks become durable together, at a flush. */
final class Store implements RaftStore {
    private static final RaftModelFactory MODELS = new DefaultRaftModelFactory();

    private record Entry(long index, int term, Object operation) {
        LogEntry model() {
            return MODELS.createLogEntryBuilder().setIndex(index).setTerm(term).setOperation(operation).build();
        }
    }

    private record Log(List<Entry> entries, List<SnapshotChunk> chunks) {}

    private record Term(int term, RaftEndpoint vote) {}

    private final Disk disk;
    private final Log log;

    Store(Disk disk) {
        this.disk = disk;
        log = disk.load("log", new Log(new ArrayList<>(), new ArrayList<>()));
    }

    /** Returns whether the server has never started. */
    boolean isEmpty() {
        return !disk.contains("members");
    }

    /** Stores what a voter has after the founders have added one more voter, in term 1. */
    void storeGrowth(RaftEndpoint self, List<RaftEndpoint> founders, RaftEndpoint added) {
        List<RaftEndpoint> voters = new ArrayList<>(founders);
        voters.add(added);
        persistAndFlushLocalEndpoint(
                MODELS.createRaftEndpointPersistentStateBuilder().setLocalEndpoint(self).setVoting(true).build());
        persistAndFlushInitialGroupMembers(
                MODELS.createRaftGroupMembersViewBuilder().setMembers(founders).setVotingMembers(founders).build());
        disk.store("term", new Term(1, null));
        log.entries.add(new Entry(1, 1, MODELS.createUpdateRaftGroupMembersOpBuilder().setEndpoint(added)
                .setMode(MembershipChangeMode.ADD_OR_PROMOTE_TO_FOLLOWER)
                .setMembers(voters).setVotingMembers(voters).build()));
        flush();
    }

    /** Returns what a server starts from. */
    RestoredRaftState restore() {
        Term term = disk.load("term", new Term(0, null));
        return new RestoredRaftState(disk.load("endpoint", null), disk.load("members", null),
                MODELS.createRaftTermPersistentStateBuilder().setTerm(term.term).setVotedFor(term.vote).build(),
                latestSnapshot(), log.entries.stream().map(Entry::model).toList());
    }

    /** Returns the latest snapshot that has all its chunks, or null. The chunks of all others are dropped. */
    private SnapshotEntry latestSnapshot() {
        SnapshotChunk latest = log.chunks.stream()
                .filter(chunk -> chunksAt(chunk.getIndex()).size() == chunk.getSnapshotChunkCount())
                .max(Comparator.comparingLong(SnapshotChunk::getIndex)).orElse(null);
        log.chunks.removeIf(chunk -> latest == null || chunk.getIndex() != latest.getIndex());
        return latest == null ? null : MODELS.createSnapshotEntryBuilder()
                .setIndex(latest.getIndex()).setTerm(latest.getTerm()).setSnapshotChunks(chunksAt(latest.getIndex()))
                .setGroupMembersView(latest.getGroupMembersView()).build();
    }

    private List<SnapshotChunk> chunksAt(long index) {
        return log.chunks.stream().filter(chunk -> chunk.getIndex() == index)
                .sorted(Comparator.comparingInt(SnapshotChunk::getSnapshotChunkIndex)).toList();
    }

    @Override
    public void persistAndFlushLocalEndpoint(RaftEndpointPersistentState endpoint) {
        disk.store("endpoint", endpoint);
    }

    @Override
    public void persistAndFlushInitialGroupMembers(RaftGroupMembersView members) {
        disk.store("members", members);
    }

    @Override
    public void persistAndFlushTerm(RaftTermPersistentState term) {
        disk.store("term", new Term(term.getTerm(), term.getVotedFor()));
    }

    @Override
    public void persistLogEntries(List<LogEntry> entries) {
        entries.forEach(entry -> log.entries.add(new Entry(entry.getIndex(), entry.getTerm(), entry.getOperation())));
    }

    @Override
    public void persistSnapshotChunk(SnapshotChunk chunk) {
        log.chunks.removeIf(old -> old.getIndex() == chunk.getIndex()
                && old.getSnapshotChunkIndex() == chunk.getSnapshotChunkIndex());
        log.chunks.add(chunk);
    }

    @Override
    public void truncateLogEntriesFrom(long index) {
        log.entries.removeIf(entry -> entry.index >= index);
    }

    @Override
    public void truncateLogEntriesUntil(long index) {
        log.entries.removeIf(entry -> entry.index <= index);
        log.chunks.removeIf(chunk -> chunk.getIndex() < index);
    }

    @Override
    public void deleteSnapshotChunks(long index, int count) {
        log.chunks.removeIf(chunk -> chunk.getIndex() == index);
    }

    @Override
    public void flush() {
        disk.store("log", log);
    }
}
