package raftdriver;

import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Supplier;

/**
 * Steps a server that runs threads of its own, on Linux. Only the driver's thread may use the {@link Host}, so the
 * others hand their work to it. Make one in the server's constructor, and end that and each input with {@link #rest}.
 */
public final class RealThreads {
    private final Thread driver = Thread.currentThread();
    private final Queue<Runnable> posted = new ConcurrentLinkedQueue<>();
    private final Queue<Runnable> awaited = new ConcurrentLinkedQueue<>();
    private final Duration limit;

    /** Lets each wait for the threads take 5 s, which is half of the checker's time for an answer. */
    public RealThreads() {
        this(Duration.ofSeconds(5));
    }

    /** Takes the time after which threads that stay awake end the hunt with an error. */
    public RealThreads(Duration limit) {
        this.limit = limit;
    }

    /** Leaves a task to the driver's thread, such as a {@link Host#send}. The task must not wake a thread. */
    public void post(Runnable task) {
        posted.add(task);
    }

    /**
     * Waits until the driver's thread has run a task, such as a write, and returns its result. Another thread waits
     * until all sleep. So whatever can be posted without this task comes before it, in every run.
     */
    public <T> T call(Supplier<T> task) {
        if (Thread.currentThread() == driver) {
            runPosted();
            return task.get();
        }
        CompletableFuture<T> result = new CompletableFuture<>();
        result.completeAsync(task, awaited::add);
        return result.join();
    }

    /** Runs the tasks, and returns when none is left and all other threads sleep. A sleep with a timeout counts too. */
    public void rest() {
        while (true) {
            Sleepers.await(limit);
            runPosted();
            if (awaited.isEmpty()) {
                return;
            }
            awaited.remove().run();
        }
    }

    private void runPosted() {
        while (!posted.isEmpty()) {
            posted.remove().run();
        }
    }
}
