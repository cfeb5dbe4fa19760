package microraft;

import io.microraft.model.message.RaftMessage;
import java.util.HashMap;
import java.util.Map;
import raftdriver.Codec;

/** Decodes messages. A hunt replays the same ones again and again, so they are kept. */
final class Wire {
    private static final int MOST_KEPT = 5_000;
    // MicroRaft never changes a message, so servers can share one.
    private static final Map<String, RaftMessage> DECODED = new HashMap<>();

    private Wire() {}

    static RaftMessage decode(String text) {
        if (DECODED.size() >= MOST_KEPT) {
            DECODED.clear();
        }
        return DECODED.computeIfAbsent(text, Codec::decode);
    }
}
