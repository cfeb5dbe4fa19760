package microraft;

import io.microraft.executor.RaftNodeExecutor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import raftdriver.Host;

/** MicroRaft's executor. A timer runs out only when the driver names the class that has set it. */
final class Timers implements RaftNodeExecutor {
    private record Job(Runnable task, boolean goesOn) implements Runnable {
        @Override
        public void run() {
            try {
                task.run();
            } catch (RuntimeException failure) {
                // The default executor leaves it in a future that nobody reads.
                if (!goesOn) {
                    throw failure;
                }
            }
        }
    }

    private final Host host;
    private final ScheduledExecutorService executor;
    private final boolean goesOn;

    Timers(Host host, boolean goesOn) {
        this.host = host;
        this.executor = host.executor();
        this.goesOn = goesOn;
    }

    /** Runs the oldest timer whose task is of a class, or a lambda in it. Returns whether there was one. */
    boolean fire(Class<?> owner) {
        return host.time().fire(job -> ((Job) job).task.getClass().getNestHost() == owner);
    }

    /** Runs such timers until none is left. */
    void exhaust(Class<?> owner) {
        boolean hasFired = true;
        while (hasFired) {
            hasFired = fire(owner);
        }
    }

    @Override
    public void execute(Runnable task) {
        executor.execute(new Job(task, goesOn));
    }

    @Override
    public void submit(Runnable task) {
        execute(task);
    }

    @Override
    public void schedule(Runnable task, long delay, TimeUnit unit) {
        // With equal delays, timers are in the order in which they were set.
        executor.schedule(new Job(task, goesOn), 1, TimeUnit.SECONDS);
    }
}
