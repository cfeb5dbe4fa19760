package raftdriver;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.RunnableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;

/** An executor whose tasks run in virtual time. A task takes no time, so a fixed rate is a fixed delay. */
final class VirtualExecutor extends AbstractExecutorService implements ScheduledExecutorService {
    private final VirtualTime time;
    private final boolean mayWait;
    private boolean isShutdown;

    VirtualExecutor(VirtualTime time, boolean mayWait) {
        this.time = time;
        this.mayWait = mayWait;
    }

    private <T> Task<T> add(Task<T> task, long delay, TimeUnit unit) {
        if (isShutdown) {
            throw new RejectedExecutionException("the executor is shut down");
        }
        task.executor = this;
        task.mayWait = mayWait;
        return time.schedule(task, unit.toNanos(delay));
    }

    @Override
    protected <T> RunnableFuture<T> newTaskFor(Runnable job, T result) {
        return new Task<>(time, job, Executors.callable(job, result));
    }

    @Override
    protected <T> RunnableFuture<T> newTaskFor(Callable<T> job) {
        return new Task<>(time, job, job);
    }

    @Override
    public void execute(Runnable job) {
        schedule(job, 0, TimeUnit.NANOSECONDS);
    }

    @Override
    public ScheduledFuture<?> schedule(Runnable job, long delay, TimeUnit unit) {
        return add(new Task<>(time, job, Executors.callable(job)), delay, unit);
    }

    @Override
    public <T> ScheduledFuture<T> schedule(Callable<T> job, long delay, TimeUnit unit) {
        return add(new Task<>(time, job, job), delay, unit);
    }

    @Override
    public ScheduledFuture<?> scheduleAtFixedRate(Runnable job, long delay, long period, TimeUnit unit) {
        if (period <= 0) {
            throw new IllegalArgumentException("the period " + period + " is not positive");
        }
        Task<?> task = new Task<>(time, job, Executors.callable(job));
        task.period = unit.toNanos(period);
        return add(task, delay, unit);
    }

    @Override
    public ScheduledFuture<?> scheduleWithFixedDelay(Runnable job, long delay, long period, TimeUnit unit) {
        return scheduleAtFixedRate(job, delay, period, unit);
    }

    @Override
    public void shutdown() {
        isShutdown = true;
        tasks().stream().filter(Task::isPeriodic).forEach(task -> task.cancel(false));
    }

    @Override
    public List<Runnable> shutdownNow() {
        isShutdown = true;
        List<Task<?>> left = tasks();
        left.forEach(time::unschedule);
        return new ArrayList<>(left);
    }

    @Override
    public boolean isShutdown() {
        return isShutdown;
    }

    @Override
    public boolean isTerminated() {
        return isShutdown && tasks().isEmpty();
    }

    @Override
    public boolean awaitTermination(long timeout, TimeUnit unit) {
        return isTerminated() || time.passTime(Duration.ofNanos(unit.toNanos(timeout)), this::isTerminated);
    }

    private List<Task<?>> tasks() {
        return time.tasks().stream().filter(task -> task.executor == this).toList();
    }
}
