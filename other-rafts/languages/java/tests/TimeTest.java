package raftdriver;

import static java.util.concurrent.TimeUnit.SECONDS;
import static raftdriver.Tests.contains;
import static raftdriver.Tests.equal;
import static raftdriver.Tests.misuse;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeoutException;

final class TimeTest {
    private static Host host() {
        return new Host(1, List.of(1, 2), new Disk(Map.of()));
    }

    void timersRunInOrderUntilTheConditionHolds() {
        Host host = host();
        long start = host.time().millis();
        List<String> seen = new ArrayList<>();
        ScheduledExecutorService executor = host.executor();
        executor.scheduleAtFixedRate(() -> seen.add("tick"), 2, 2, SECONDS);
        executor.schedule(() -> seen.add("late"), 5, SECONDS);
        executor.schedule(() -> seen.add("cancelled"), 1, SECONDS).cancel(false);
        executor.schedule(() -> seen.add("never"), Long.MAX_VALUE, SECONDS);
        executor.execute(() -> seen.add("first"));
        executor.submit(() -> seen.add("second"));
        assert host.time().passTime(Duration.ofMinutes(1), () -> seen.contains("late"));
        equal(List.of("first", "second", "tick", "tick", "late"), seen);
        equal(5000L, host.time().millis() - start);
        executor.shutdown();
        assert !host.time().passTime(Duration.ofSeconds(10), () -> seen.size() > 5);
        equal(15_000_000_000L, host.time().nanos());
    }

    void oneTimerCanRunOutAlone() {
        Host host = host();
        List<String> seen = new ArrayList<>();
        Runnable election = () -> seen.add("election");
        host.executor().schedule(() -> seen.add("heartbeat"), 1, SECONDS);
        host.executor().schedule(election, 2, SECONDS);
        host.time().skip(Duration.ofHours(1));
        assert host.time().fire(job -> job == election) && !host.time().fire(job -> job == election);
        equal(List.of("election"), seen);
        equal(Duration.ofHours(1).toNanos(), host.time().nanos());
    }

    void aBlockingTaskWaitsForAnswersAndForTime() {
        Host host = host();
        List<String> seen = new ArrayList<>();
        host.blockingExecutor().submit(() -> {
            seen.add(host.call(2, "a").get());
            try {
                return host.call(2, "b").get(3, SECONDS);
            } catch (TimeoutException late) {
                return seen.add("late at " + host.time().nanos());
            }
        });
        host.time().passTime(Duration.ofSeconds(1));
        equal(List.of(), seen);
        host.endCalls(2, "a", "yes");
        host.time().passTime(Duration.ofMinutes(1));
        equal(List.of("yes", "late at 4000000000"), seen);
    }

    void aCrashEndsTheTasksThatWait() {
        Host host = host();
        CompletableFuture<String> ended = new CompletableFuture<>();
        host.blockingExecutor().execute(() -> {
            try {
                host.call(2, "a").join();
            } finally {
                ended.complete("ended");
            }
        });
        host.time().rest();
        assert !ended.isDone();
        host.time().stop();
        assert ended.isDone();
    }

    void theOneThreadCanWaitForATaskButNotForACall() throws Exception {
        Host host = host();
        equal(1, host.executor().submit(() -> 1).get());
        misuse("blockingExecutor", () -> host.call(2, "a").join());
    }

    void aThreadOfTheRaftIsTheDriversMistake() {
        Host host = host();
        CompletableFuture.runAsync(() -> host.send(2, "a")).exceptionally(failure -> null).join();
        contains("uses the host", Misuse.take());
    }
}
