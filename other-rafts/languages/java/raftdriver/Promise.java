package raftdriver;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** A future that waits in virtual time, and whose failure is not lost. So are all stages that depend on it. */
class Promise<T> extends CompletableFuture<T> {
    final VirtualTime time;
    private boolean isAskedFor;

    Promise(VirtualTime time) {
        this.time = time;
    }

    /** Returns what a task or a callback has thrown, if nobody has asked for it or it is an error. */
    Optional<Throwable> lostFailure() {
        if (!isCompletedExceptionally()) {
            return Optional.empty();
        }
        try {
            super.join();
        } catch (CancellationException cancelled) {
            return Optional.empty();
        } catch (CompletionException thrown) {
            return Optional.ofNullable(thrown.getCause())
                    .filter(cause -> cause instanceof Error || !(isAskedFor || isOrdinary(cause)));
        }
        return Optional.empty();
    }

    /** Tells whether this is how the network or a timer ends a future, which a Raft may ignore. */
    private static boolean isOrdinary(Throwable failure) {
        return failure instanceof Host.CallFailed || failure instanceof TimeoutException
                || failure instanceof CancellationException
                || failure.getCause() != null && isOrdinary(failure.getCause());
    }

    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        isAskedFor = true;
        Promise<U> stage = new Promise<>(time);
        time.watch(stage);
        return stage;
    }

    @Override
    public CompletableFuture<T> toCompletableFuture() {
        isAskedFor = true; // A stage of another future begins with this call.
        return this;
    }

    @Override
    public Executor defaultExecutor() {
        return new VirtualExecutor(time, false);
    }

    @Override
    public CompletableFuture<T> orTimeout(long timeout, TimeUnit unit) {
        new VirtualExecutor(time, false).schedule(() -> completeExceptionally(new TimeoutException()), timeout, unit);
        return this;
    }

    @Override
    public CompletableFuture<T> completeOnTimeout(T value, long timeout, TimeUnit unit) {
        new VirtualExecutor(time, false).schedule(() -> complete(value), timeout, unit);
        return this;
    }

    @Override
    public T join() {
        await();
        return super.join();
    }

    @Override
    public T get() throws InterruptedException, ExecutionException {
        await();
        return super.get();
    }

    @Override
    public T get(long timeout, TimeUnit unit) throws InterruptedException, ExecutionException, TimeoutException {
        isAskedFor = true;
        if (!isDone() && !time.passTime(Duration.ofNanos(unit.toNanos(timeout)), this::isDone)) {
            throw new TimeoutException();
        }
        return super.get();
    }

    private void await() {
        isAskedFor = true;
        if (!isDone()) {
            time.await(this::isDone);
        }
    }
}
