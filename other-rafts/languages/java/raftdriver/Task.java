package raftdriver;

import java.util.concurrent.Callable;
import java.util.concurrent.Delayed;
import java.util.concurrent.RunnableScheduledFuture;
import java.util.concurrent.TimeUnit;

/** A job that waits for its time. Those of one moment keep their order. */
final class Task<T> extends Promise<T> implements RunnableScheduledFuture<T> {
    /** What the Raft has handed over. */
    final Object job;
    private final Callable<T> work;
    VirtualExecutor executor;
    boolean mayWait;
    long period;
    long due;
    long number;

    Task(VirtualTime time, Object job, Callable<T> work) {
        super(time);
        this.job = job;
        this.work = work;
    }

    @Override
    public void run() {
        if (isDone()) {
            return;
        }
        try {
            T result = work.call();
            if (!isPeriodic()) {
                complete(result);
            } else if (!isDone() && !executor.isShutdown()) {
                time.schedule(this, period);
            }
        } catch (Throwable thrown) {
            completeExceptionally(thrown);
            if (job instanceof Runnable) {
                time.fail(thrown);
            } else {
                time.watch(this); // An exception can be the result of a Callable.
            }
        }
    }

    @Override
    public boolean cancel(boolean interrupt) {
        time.unschedule(this);
        return super.cancel(interrupt);
    }

    @Override
    public boolean isPeriodic() {
        return period > 0;
    }

    @Override
    public long getDelay(TimeUnit unit) {
        return unit.convert(time.timeLeft(this), TimeUnit.NANOSECONDS);
    }

    @Override
    public int compareTo(Delayed other) {
        if (other instanceof Task<?> task) {
            return due == task.due ? Long.compare(number, task.number) : Long.compare(due, task.due);
        }
        return Long.compare(getDelay(TimeUnit.NANOSECONDS), other.getDelay(TimeUnit.NANOSECONDS));
    }
}
