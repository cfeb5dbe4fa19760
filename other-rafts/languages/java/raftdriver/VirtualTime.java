package raftdriver;

import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/** The time of one server, and the tasks that wait for it. It stands still unless the driver lets it pass. */
public final class VirtualTime extends Clock {
    private static final int MOST_TASKS = 100_000;
    // Far from 0, which Rafts take for "long ago".
    private static final Instant START = Instant.ofEpochSecond(1_000_000_000);
    // Beyond every test, and so small that sums of times do not overflow.
    private static final long NEVER = Long.MAX_VALUE / 8;

    private final TreeSet<Task<?>> tasks = new TreeSet<>();
    private final List<Promise<?>> promises = new ArrayList<>();
    private final Turns turns = new Turns();
    final Jobs jobs = new Jobs();
    private final AtomicReference<Throwable> failure = new AtomicReference<>();
    private long now; // The nanoseconds for which timers have run.
    private long skipped;
    private long scheduled;

    VirtualTime() {}

    /** Returns the nanoseconds since the start of the server, in place of {@link System#nanoTime}. */
    public long nanos() {
        return now + skipped;
    }

    /** Returns a moment that is the same at each start, and then follows {@link #nanos}. */
    @Override
    public Instant instant() {
        return START.plusNanos(nanos());
    }

    @Override
    public ZoneId getZone() {
        return ZoneOffset.UTC;
    }

    @Override
    public Clock withZone(ZoneId zone) {
        InstantSource source = this::instant;
        return source.withZone(zone);
    }

    /** Lets so much time pass, and runs the tasks whose time comes. */
    public void passTime(Duration time) {
        passTime(time, () -> false);
    }

    /**
     * Lets time pass from timer to timer until a condition holds, at most so long, and returns whether it holds.
     * A task of {@link Host#blockingExecutor} does not move the time: it waits for the condition or the limit.
     */
    public boolean passTime(Duration limit, BooleanSupplier until) {
        long end = after(limit.compareTo(Duration.ofNanos(NEVER)) < 0 ? limit.toNanos() : NEVER);
        if (turns.canWait()) {
            Task<?> alarm = schedule(new Task<>(this, new Object(), () -> null), end - now);
            turns.await(() -> now >= end || until.getAsBoolean());
            alarm.cancel(false);
            return until.getAsBoolean();
        }
        for (int i = 0; i < MOST_TASKS; i++) {
            rest();
            if (until.getAsBoolean()) {
                return true;
            }
            if (now >= end || failure() != null) {
                return false;
            }
            now = tasks.isEmpty() ? end : Math.min(tasks.first().due, end);
        }
        throw Misuse.of("more than " + MOST_TASKS + " timers expire within " + limit + ": advance time by less");
    }

    /** Moves the clock, and runs no task. Each timer still has as long to go as before. */
    public void skip(Duration time) {
        skipped += time.toNanos();
    }

    /**
     * Lets the next of the chosen timers run out at once, and returns whether there was one. No time passes.
     * The predicate gets the {@code Runnable} or {@code Callable} that was scheduled.
     */
    public boolean fire(Predicate<Object> choose) {
        for (Task<?> task : tasks) {
            if (task.due > now && choose.test(task.job)) {
                schedule(task, 0);
                rest();
                return true;
            }
        }
        return false;
    }

    /** Runs tasks and jobs until none can go on without time or an input. The host does so after each input. */
    public void rest() {
        runUntil(() -> false);
    }

    /** Waits without a limit, and without letting time pass. */
    void await(BooleanSupplier until) {
        if (turns.canWait()) {
            turns.await(until);
            return;
        }
        runUntil(until);
        if (failure() != null) {
            throw new IllegalStateException("the server has failed", failure());
        }
        if (!until.getAsBoolean()) {
            throw Misuse.of("this future needs a later input to complete: wait in a host.blockingExecutor() task");
        }
    }

    private void runUntil(BooleanSupplier until) {
        checkThread();
        for (int i = 0; i < MOST_TASKS; i++) {
            if (failure() != null || until.getAsBoolean() || !(turns.resumeOne() || runOne() || jobs.runOne())) {
                return;
            }
        }
        fail(new IllegalStateException("the server does not come to rest within " + MOST_TASKS + " tasks"));
    }

    private boolean runOne() {
        if (tasks.isEmpty() || tasks.first().due > now) {
            return false;
        }
        Task<?> task = tasks.pollFirst();
        if (task.mayWait) {
            turns.start(task);
        } else {
            task.run();
        }
        return true;
    }

    <T> Task<T> schedule(Task<T> task, long delay) {
        checkThread();
        unschedule(task);
        task.due = after(delay);
        task.number = ++scheduled;
        tasks.add(task);
        return task;
    }

    void unschedule(Task<?> task) {
        tasks.remove(task);
    }

    List<Task<?>> tasks() {
        return List.copyOf(tasks);
    }

    /** Returns the time until the next task in whole ms, rounded up, or 0 if there is none. */
    long timer() {
        return tasks.isEmpty() ? 0 : Math.max(1, (timeLeft(tasks.first()) + 999_999) / 1_000_000);
    }

    long timeLeft(Task<?> task) {
        return task.due - now;
    }

    private long after(long delay) {
        return now + Math.max(0, Math.min(delay, NEVER));
    }

    void watch(Promise<?> promise) {
        promises.add(promise);
    }

    void checkThread() {
        turns.checkThread();
    }

    void fail(Throwable thrown) {
        failure.compareAndSet(null, thrown);
    }

    Throwable failure() {
        return failure.get();
    }

    /** Lets the server come to rest, and throws its first failure. */
    void endInput() throws Throwable {
        rest();
        for (Promise<?> promise : promises) {
            promise.lostFailure().ifPresent(this::fail);
        }
        promises.removeIf(Promise::isDone);
        if (failure() != null) {
            throw failure();
        }
    }

    void stop() {
        turns.stop();
    }
}
