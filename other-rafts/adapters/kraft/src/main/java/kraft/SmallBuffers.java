package kraft;

import java.nio.ByteBuffer;
import org.apache.kafka.common.memory.MemoryPool;

/** Memory for batches. KRaft asks for 8 MiB for each, and clearing that would take most of a hunt's time. */
final class SmallBuffers implements MemoryPool {
    /** The largest batch, with five voters, has less than half of this. */
    private static final int SIZE = 1024;

    @Override
    public ByteBuffer tryAllocate(int size) {
        return ByteBuffer.allocate(Math.min(size, SIZE));
    }

    @Override
    public void release(ByteBuffer buffer) {
        // The log keeps using it.
    }

    @Override
    public long size() {
        return Long.MAX_VALUE;
    }

    @Override
    public long availableMemory() {
        return Long.MAX_VALUE;
    }

    @Override
    public boolean isOutOfMemory() {
        return false;
    }
}
