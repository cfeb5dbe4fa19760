package kraft;

import java.util.ArrayDeque;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.kafka.raft.RaftMessage;
import org.apache.kafka.raft.RaftMessageQueue;

/** The requests and replies that KRaft has yet to handle. A poll does not wait for one. */
final class Inbox implements RaftMessageQueue {
    private record Letter(RaftMessage message, CompletableFuture<RaftMessage> future) implements QueueEntry {}

    private final Queue<QueueEntry> letters = new ArrayDeque<>();

    @Override
    public Optional<QueueEntry> poll(long timeoutMs) {
        return Optional.ofNullable(letters.poll());
    }

    @Override
    public CompletionStage<RaftMessage> add(RaftMessage message) {
        Letter letter = new Letter(message, new CompletableFuture<>());
        letters.add(letter);
        return letter.future();
    }

    @Override
    public boolean isEmpty() {
        return letters.isEmpty();
    }

    @Override
    public void wakeup() {
        // Nobody sleeps.
    }
}
