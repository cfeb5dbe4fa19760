package kraft;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.function.Consumer;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.UnalignedMemoryRecords;
import org.apache.kafka.common.record.internal.UnalignedRecords;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.snapshot.RawSnapshotReader;
import org.apache.kafka.snapshot.RawSnapshotWriter;

/** The file of a complete snapshot. */
record Snapshot(OffsetAndEpoch snapshotId, byte[] bytes) implements RawSnapshotReader {
    @Override
    public long sizeInBytes() {
        return bytes.length;
    }

    @Override
    public UnalignedRecords slice(long position, int size) {
        int from = Math.toIntExact(position);
        return new UnalignedMemoryRecords(ByteBuffer.wrap(bytes, from, Math.min(size, bytes.length - from)).slice());
    }

    @Override
    public MemoryRecords records() {
        return MemoryRecords.readableRecords(ByteBuffer.wrap(bytes));
    }

    /** A snapshot that is being written or fetched. A crash leaves nothing of it. */
    static final class Writer implements RawSnapshotWriter {
        private final OffsetAndEpoch id;
        private final Consumer<Snapshot> store;
        private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        private boolean isFrozen;

        Writer(OffsetAndEpoch id, Consumer<Snapshot> store) {
            this.id = id;
            this.store = store;
        }

        @Override
        public OffsetAndEpoch snapshotId() {
            return id;
        }

        @Override
        public long sizeInBytes() {
            return bytes.size();
        }

        @Override
        public void append(MemoryRecords records) {
            bytes.writeBytes(Utils.toArray(records.buffer()));
        }

        @Override
        public void append(UnalignedMemoryRecords records) {
            bytes.writeBytes(Utils.toArray(records.buffer()));
        }

        @Override
        public boolean isFrozen() {
            return isFrozen;
        }

        @Override
        public void freeze() {
            isFrozen = true;
            store.accept(new Snapshot(id, bytes.toByteArray()));
        }

        @Override
        public void close() {
            // There is no file to close.
        }
    }
}
