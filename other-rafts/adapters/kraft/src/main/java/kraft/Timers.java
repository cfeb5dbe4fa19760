package kraft;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntPredicate;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Timer;
import org.apache.kafka.raft.EpochState;
import org.apache.kafka.raft.ExpirationService;
import org.apache.kafka.raft.FollowerState;
import org.apache.kafka.raft.Internals;
import org.apache.kafka.raft.LeaderState;
import raftdriver.Reflect;

/**
 * A clock that stands still, and the means to let each timer of KRaft run out by itself.
 *
 * <p>So all batches have the same timestamp, and no input has to pass the deadline of another.
 */
final class Timers implements Time, ExpirationService {
    static final long NOW = 100_000;

    /** A fetch of this time is long ago for BeginQuorumEpoch, and recent enough for the addition of a voter. */
    private static final long EARLIER = NOW - 60_000;

    /** What a check of the quorum leaves on its timer. KRaft winds the timer up when a majority has fetched. */
    private static final long LAST_MOMENT = 1;

    private final List<CompletableFuture<?>> parkedFetches = new ArrayList<>();

    @Override
    public long milliseconds() {
        return NOW;
    }

    @Override
    public long nanoseconds() {
        return NOW * 1_000_000;
    }

    @Override
    public void sleep(long ms) {
        throw new UnsupportedOperationException("KRaft sleeps, and the driver's clock stands still");
    }

    @Override
    public <T> CompletableFuture<T> failAfter(long timeoutMs) {
        CompletableFuture<T> future = new CompletableFuture<>();
        // All other waits are for a commit, and their limit is 24 days.
        if (timeoutMs == Internals.FETCH_WAIT_MS) {
            parkedFetches.add(future);
        }
        return future;
    }

    /** Ends the wait of the fetches that have found nothing new. */
    void expireParkedFetches() {
        TimeoutException timeout = new TimeoutException("nothing new");
        parkedFetches.forEach(fetch -> fetch.completeExceptionally(timeout));
        parkedFetches.clear();
    }

    /** Lets the timer run out that ends a state other than the leader's. */
    static void expire(EpochState state) {
        timer(state, state instanceof FollowerState ? "fetchTimer" : "electionTimer").reset(0);
    }

    /** Makes BeginQuorumEpoch due for the voters that are silent. */
    static void expireBeginQuorumEpoch(LeaderState<?> leader, IntPredicate isSilent) {
        Internals.voters(leader).forEach((id, voter) -> {
            if (voter.lastFetchTimestamp() == NOW && isSilent.test(id)) {
                Reflect.set(voter, "lastFetchTimestamp", EARLIER);
            }
        });
        timer(leader, "beginQuorumEpochTimer").reset(0);
    }

    /** Lets the timer of check quorum run out, unless a majority has fetched since the last time. */
    static void checkQuorum(LeaderState<?> leader) {
        Timer timer = timer(leader, "checkQuorumTimer");
        timer.reset(timer.remainingMs() > LAST_MOMENT ? LAST_MOMENT : 0);
    }

    /** Tells whether a majority has fetched since the last {@link #checkQuorum}. */
    static boolean hasQuorum(LeaderState<?> leader) {
        return timer(leader, "checkQuorumTimer").remainingMs() > LAST_MOMENT;
    }

    /** Lets the operator's request for a change time out. An entry that it has appended stays. */
    static void expireChange(LeaderState<?> leader) {
        leader.changeVoterState().addVoterHandlerState().ifPresent(change -> timer(change, "timeout").reset(0));
        leader.changeVoterState().removeVoterHandlerState().ifPresent(change -> timer(change, "timeout").reset(0));
    }

    private static Timer timer(Object owner, String name) {
        return Reflect.get(owner, name);
    }
}
