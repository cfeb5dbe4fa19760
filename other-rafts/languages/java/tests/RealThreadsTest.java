package raftdriver;

import static raftdriver.Tests.equal;
import static raftdriver.Tests.misuse;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

final class RealThreadsTest {
    private static final int ROUNDS = 100;
    private static final int HOPS = 20;

    void restOutlastsWorkThatThreadsHandToEachOther() {
        ExecutorService one = Executors.newSingleThreadExecutor();
        ExecutorService other = Executors.newSingleThreadExecutor();
        RealThreads threads = new RealThreads();
        for (int round = 0; round < ROUNDS; round++) {
            AtomicInteger left = new AtomicInteger(HOPS);
            hop(one, other, left);
            threads.rest();
            equal(0, left.get());
        }
        one.shutdown();
        other.shutdown();
    }

    private static void hop(ExecutorService from, ExecutorService to, AtomicInteger left) {
        if (left.decrementAndGet() > 0) {
            to.execute(() -> hop(to, from, left));
        }
    }

    void restOutlastsThreadsThatStartEachOther() {
        RealThreads threads = new RealThreads();
        for (int round = 0; round < ROUNDS; round++) {
            AtomicInteger left = new AtomicInteger(4);
            startNext(left);
            threads.rest();
            equal(0, left.get());
        }
    }

    private static void startNext(AtomicInteger left) {
        if (left.decrementAndGet() > 0) {
            new Thread(() -> startNext(left)).start();
        }
    }

    void aWriteComesAfterAllThatNeedNotWaitForIt() {
        RealThreads threads = new RealThreads();
        Thread driver = Thread.currentThread();
        for (int round = 0; round < ROUNDS; round++) {
            List<String> seen = new ArrayList<>();
            new Thread(() -> {
                boolean byDriver = threads.call(() -> seen.add("write") && Thread.currentThread() == driver);
                threads.post(() -> seen.add("ack " + byDriver));
            }).start();
            new Thread(() -> threads.post(() -> seen.add("append"))).start();
            threads.rest();
            threads.post(() -> seen.add("reply"));
            threads.call(() -> seen.add("own write"));
            equal(List.of("append", "write", "ack true", "reply", "own write"), seen);
        }
    }

    void aThreadThatSpinsIsNamedInAnError() {
        AtomicBoolean spins = new AtomicBoolean(true);
        new Thread(() -> {
            while (spins.get()) {
                Thread.onSpinWait();
            }
        }, "spinner").start();
        try {
            misuse("spinner", new RealThreads(Duration.ofMillis(300))::rest);
        } finally {
            spins.set(false);
        }
    }
}
