package raftdriver;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;

/** Threads that take turns as coroutines do: one runs until it ends or waits. So no scheduler decides anything. */
final class Turns {
    private static final Executor THREADS = Executors.newCachedThreadPool(job -> {
        Thread thread = new Thread(job, "raftdriver");
        thread.setDaemon(true);
        return thread;
    });

    private static final class Coroutine {
        final Semaphore resumed = new Semaphore(0);
        final Semaphore paused = new Semaphore(0);
        BooleanSupplier until;
    }

    private final List<Coroutine> waiting = new ArrayList<>();
    private volatile Thread running = Thread.currentThread();
    private Coroutine present; // Null while the thread of the pipe runs.
    private boolean stopped;

    void checkThread() {
        if (Thread.currentThread() != running) {
            throw Misuse.of("the thread " + Thread.currentThread().getName() + " uses the host, so runs are not "
                    + "reproducible: replace the Raft's own threads with host.executor() or host.blockingExecutor()");
        }
    }

    boolean canWait() {
        checkThread();
        return present != null;
    }

    /** Runs a job on another thread until it ends or waits. */
    void start(Runnable job) {
        Coroutine coroutine = new Coroutine();
        THREADS.execute(() -> {
            takeTurn(coroutine);
            try {
                job.run();
            } finally {
                coroutine.paused.release();
            }
        });
        resume(coroutine);
    }

    /** Lets the present job wait for a condition. */
    void await(BooleanSupplier until) {
        Coroutine coroutine = present;
        coroutine.until = until;
        waiting.add(coroutine);
        coroutine.paused.release();
        takeTurn(coroutine);
        if (stopped) {
            throw new Error("the server has crashed");
        }
    }

    /** Goes on with the job that has waited longest among those whose condition holds, if there is one. */
    boolean resumeOne() {
        for (int i = 0; i < waiting.size(); i++) {
            if (waiting.get(i).until.getAsBoolean()) {
                resume(waiting.remove(i));
                return true;
            }
        }
        return false;
    }

    /** Frees the threads by an error. A job that catches it and waits again keeps its thread. */
    void stop() {
        stopped = true;
        List.copyOf(waiting).forEach(this::resume);
    }

    private void takeTurn(Coroutine coroutine) {
        coroutine.resumed.acquireUninterruptibly();
        running = Thread.currentThread();
    }

    private void resume(Coroutine coroutine) {
        Coroutine caller = present;
        present = coroutine;
        coroutine.resumed.release();
        coroutine.paused.acquireUninterruptibly();
        present = caller;
        running = Thread.currentThread();
    }
}
