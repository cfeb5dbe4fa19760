package kraft;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.CorruptRecordException;
import org.apache.kafka.common.errors.OffsetOutOfRangeException;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.Records;
import org.apache.kafka.raft.Isolation;
import org.apache.kafka.raft.LogAppendInfo;
import org.apache.kafka.raft.LogFetchInfo;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.RaftLog;
import org.apache.kafka.raft.ValidOffsetAndEpoch;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.snapshot.RawSnapshotReader;
import org.apache.kafka.snapshot.RawSnapshotWriter;
import raftdriver.Disk;

/**
 * The log and its snapshots, with the rules of Kafka's {@code KafkaRaftLog}, whose files would make a start slow.
 *
 * <p>An append is durable after the next flush. A truncation and a frozen snapshot are durable at once. The entry at
 * offset n has the index n + 1, so an end offset is the index of the last entry before it.
 */
final class MemoryLog implements RaftLog {
    private static final String LOG = "log";
    private static final String SNAPSHOT = "snapshot ";

    private final Disk disk;
    private final Runnable onElection;
    private final List<RecordBatch> batches = new ArrayList<>();
    private final TreeMap<OffsetAndEpoch, Snapshot> snapshots = new TreeMap<>();
    private long start;
    private long highWatermark;

    /** Recovers what is on a disk. {@code onElection} runs when the server has won, before it makes a record. */
    MemoryLog(Disk disk, Runnable onElection) {
        this.disk = disk;
        this.onElection = onElection;
        String[] log = disk.load(LOG, "0 ").split(" ", -1);
        start = Long.parseLong(log[0]);
        highWatermark = start;
        MemoryRecords.readableRecords(ByteBuffer.wrap(Wire.bytes(log[1]))).batches().forEach(batches::add);
        for (String key : disk.keys()) {
            if (key.startsWith(SNAPSHOT)) {
                String[] name = key.split(" ");
                OffsetAndEpoch id = new OffsetAndEpoch(Long.parseLong(name[1]), Integer.parseInt(name[2]));
                snapshots.put(id, new Snapshot(id, Wire.bytes(disk.load(key, ""))));
            }
        }
        // A crash may have come between the writes of a compaction, or of an installation.
        removeSnapshotsBeforeStart();
        truncateToLatestSnapshot();
    }

    /** Returns the entries from the start offset on. */
    List<RecordBatch> batches() {
        return batches;
    }

    /** Returns the snapshot that replaces the entries before the start offset. */
    Optional<Snapshot> base() {
        return snapshots.values().stream().filter(it -> start > 0 && it.snapshotId().offset() == start).findFirst();
    }

    @Override
    public LogAppendInfo appendAsLeader(Records records, int epoch) {
        return append(records, epoch);
    }

    @Override
    public LogAppendInfo appendAsFollower(Records records, int epoch) {
        return append(records, epoch);
    }

    private LogAppendInfo append(Records records, int epoch) {
        long first = end();
        for (RecordBatch batch : records.batches()) {
            if (batch.partitionLeaderEpoch() > epoch) {
                break;
            }
            if (batch.baseOffset() != end()) {
                throw new IllegalStateException("a batch begins at " + batch.baseOffset() + ", and not at " + end());
            }
            batches.add(batch);
        }
        if (first == end()) {
            throw new CorruptRecordException("no batch is of epoch " + epoch + " or older");
        }
        return new LogAppendInfo(first, end() - 1);
    }

    @Override
    public LogFetchInfo read(long offset, Isolation isolation, int mostBytes) {
        if (offset < start || offset > end()) {
            throw new OffsetOutOfRangeException(offset + " is not between " + start + " and " + end());
        }
        long limit = isolation == Isolation.COMMITTED ? highWatermark : end();
        List<RecordBatch> found = new ArrayList<>();
        int size = 0;
        for (RecordBatch batch : batches) {
            if (batch.nextOffset() > offset && batch.nextOffset() <= limit) {
                size += batch.sizeInBytes();
                if (found.isEmpty() || size <= mostBytes) {
                    found.add(batch);
                }
            }
        }
        long first = found.isEmpty() ? offset : found.get(0).baseOffset();
        return new LogFetchInfo(MemoryRecords.readableRecords(join(found)), new LogOffsetMetadata(first));
    }

    private static ByteBuffer join(List<RecordBatch> batches) {
        int size = 0;
        for (RecordBatch batch : batches) {
            size += batch.sizeInBytes();
        }
        ByteBuffer buffer = ByteBuffer.allocate(size);
        batches.forEach(batch -> batch.writeTo(buffer));
        return buffer.flip();
    }

    @Override
    public int lastFetchedEpoch() {
        return endOffsetForEpoch(Integer.MAX_VALUE).epoch();
    }

    @Override
    public OffsetAndEpoch endOffsetForEpoch(int epoch) {
        for (int i = batches.size() - 1; i >= 0; i--) {
            RecordBatch batch = batches.get(i);
            if (batch.partitionLeaderEpoch() <= epoch) {
                return new OffsetAndEpoch(batch.nextOffset(), batch.partitionLeaderEpoch());
            }
        }
        return base().map(Snapshot::snapshotId).orElse(new OffsetAndEpoch(0, 0));
    }

    long end() {
        return batches.isEmpty() ? start : batches.get(batches.size() - 1).nextOffset();
    }

    @Override
    public LogOffsetMetadata endOffset() {
        return new LogOffsetMetadata(end());
    }

    @Override
    public LogOffsetMetadata highWatermark() {
        return new LogOffsetMetadata(highWatermark);
    }

    @Override
    public long startOffset() {
        return start;
    }

    @Override
    public void initializeLeaderEpoch(int epoch) {
        // The epochs are read from the batches, and a leader appends one before it handles a message.
        onElection.run();
    }

    @Override
    public void truncateTo(long offset) {
        if (offset < highWatermark) {
            throw new IllegalArgumentException("a truncation to " + offset + " is below the high watermark");
        }
        batches.removeIf(batch -> batch.nextOffset() > offset);
        flush(false);
    }

    @Override
    public boolean truncateToLatestSnapshot() {
        OffsetAndEpoch latest = latestSnapshotId().orElse(new OffsetAndEpoch(0, 0));
        int epoch = lastFetchedEpoch();
        boolean isAhead = latest.epoch() > epoch || latest.epoch() == epoch && latest.offset() > end();
        if (isAhead) {
            batches.clear();
            highWatermark = latest.offset();
            startAt(latest.offset());
        }
        return isAhead;
    }

    @Override
    public void updateHighWatermark(LogOffsetMetadata metadata) {
        highWatermark = Math.max(start, Math.min(metadata.offset(), end()));
    }

    @Override
    public boolean deleteBeforeSnapshot(OffsetAndEpoch id) {
        boolean isPossible = snapshots.containsKey(id) && start < id.offset() && id.offset() <= highWatermark;
        if (isPossible) {
            batches.removeIf(batch -> batch.nextOffset() <= id.offset());
            startAt(id.offset());
        }
        return isPossible;
    }

    private void startAt(long offset) {
        start = offset;
        flush(false);
        removeSnapshotsBeforeStart();
    }

    private void removeSnapshotsBeforeStart() {
        while (!snapshots.isEmpty() && snapshots.firstKey().offset() < start) {
            disk.remove(key(snapshots.pollFirstEntry().getKey()));
        }
    }

    @Override
    public void flush(boolean forceFlushActiveSegment) {
        disk.store(LOG, start + " " + Wire.text(join(batches).array()));
    }

    @Override
    public boolean maybeClean() {
        return false; // The input `snapshot` cleans.
    }

    @Override
    public TopicPartition topicPartition() {
        return Topic.CLUSTER_METADATA_TOPIC_PARTITION;
    }

    @Override
    public Uuid topicId() {
        return Uuid.METADATA_TOPIC_ID;
    }

    @Override
    public Optional<RawSnapshotWriter> createNewSnapshot(OffsetAndEpoch id) {
        if (id.offset() < start) {
            return Optional.empty();
        }
        if (id.offset() > highWatermark
                || validateOffsetAndEpoch(id.offset(), id.epoch()).kind() != ValidOffsetAndEpoch.Kind.VALID) {
            throw new IllegalArgumentException("the snapshot " + id + " is not of committed entries of this log");
        }
        return createNewSnapshotUnchecked(id);
    }

    @Override
    public Optional<RawSnapshotWriter> createNewSnapshotUnchecked(OffsetAndEpoch id) {
        return snapshots.containsKey(id) ? Optional.empty() : Optional.of(new Snapshot.Writer(id, this::store));
    }

    private void store(Snapshot snapshot) {
        disk.store(key(snapshot.snapshotId()), Wire.text(snapshot.bytes()));
        snapshots.put(snapshot.snapshotId(), snapshot);
    }

    private static String key(OffsetAndEpoch id) {
        return SNAPSHOT + id.offset() + " " + id.epoch();
    }

    @Override
    public void onSnapshotFrozen(OffsetAndEpoch id) {
        // The writer has stored it.
    }

    @Override
    public Optional<RawSnapshotReader> readSnapshot(OffsetAndEpoch id) {
        return Optional.ofNullable(snapshots.get(id));
    }

    @Override
    public Optional<RawSnapshotReader> latestSnapshot() {
        return latestSnapshotId().flatMap(this::readSnapshot);
    }

    @Override
    public Optional<OffsetAndEpoch> latestSnapshotId() {
        return snapshots.isEmpty() ? Optional.empty() : Optional.of(snapshots.lastKey());
    }

    @Override
    public Optional<OffsetAndEpoch> earliestSnapshotId() {
        return snapshots.isEmpty() ? Optional.empty() : Optional.of(snapshots.firstKey());
    }
}
