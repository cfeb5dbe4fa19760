package sofajraft;

import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.core.Scheduler;
import com.alipay.sofa.jraft.util.SPI;
import com.alipay.sofa.jraft.util.timer.RaftTimerFactory;
import com.alipay.sofa.jraft.util.timer.Timeout;
import com.alipay.sofa.jraft.util.timer.Timer;
import com.alipay.sofa.jraft.util.timer.TimerTask;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import raftdriver.RealThreads;
import raftdriver.Reflect;

/** The timers that one server has set. They run out only when an input says so. */
public final class Timers {
    /** sofa-jraft also compares this with the real clock, so it is longer than any server lives. */
    static final int ELECTION_TIMEOUT_MS = 24 * 60 * 60 * 1000;

    /** What a timer is for. A heartbeat's kind also ends the pause after a failed call. */
    enum Kind { ELECTION, HEARTBEAT, QUORUM, CATCH_UP, TRANSFER, NEVER }

    private final RealThreads threads;
    private final List<Alarm> alarms = new CopyOnWriteArrayList<>();

    Timers(RealThreads threads) {
        this.threads = threads;
    }

    /** Fires the timers of a kind that are set now. They would race if they fired together. */
    void fire(Kind kind) throws Exception {
        for (Alarm alarm : alarms) {
            if (alarm.kind == kind && alarms.remove(alarm)) {
                alarm.task.call();
                threads.rest();
            }
        }
    }

    /** Has what sofa-jraft uses of a {@link Timeout} and of a {@link ScheduledFuture}. */
    private final class Alarm {
        private final Kind kind;
        private final Callable<?> task;

        Alarm(Kind kind, Callable<?> task) {
            this.kind = kind;
            this.task = task;
        }

        boolean cancel() {
            return alarms.remove(this);
        }

        boolean cancel(boolean interrupts) {
            return cancel();
        }
    }

    private <T> T set(Class<T> handle, Kind kind, Callable<?> task) {
        Alarm alarm = new Alarm(kind, task);
        alarms.add(alarm);
        return Reflect.implement(handle, alarm);
    }

    private Timer timer(Kind kind) {
        return Reflect.implement(Timer.class, new Object() {
            Timeout newTimeout(TimerTask task, long delay, TimeUnit unit) {
                return set(Timeout.class, kind, () -> {
                    task.run(null);
                    return null;
                });
            }
        });
    }

    private Scheduler scheduler() {
        return Reflect.implement(Scheduler.class, new Object() {
            ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
                Kind kind = task.getClass().getNestHost() == NodeImpl.class ? Kind.TRANSFER
                        : unit.toMillis(delay) < ELECTION_TIMEOUT_MS / 2 ? Kind.HEARTBEAT : Kind.CATCH_UP;
                return set(ScheduledFuture.class, kind, Executors.callable(task));
            }
        });
    }

    /** sofa-jraft finds this class in META-INF/services. It makes the timers of the server that is starting. */
    @SPI(priority = 1)
    public static final class Factory implements RaftTimerFactory {
        static Timers current;

        @Override
        public Timer getElectionTimer(boolean shared, String name) {
            return current.timer(Kind.ELECTION);
        }

        @Override
        public Timer getVoteTimer(boolean shared, String name) {
            return current.timer(Kind.ELECTION);
        }

        @Override
        public Timer getStepDownTimer(boolean shared, String name) {
            return current.timer(Kind.QUORUM);
        }

        @Override
        public Timer getSnapshotTimer(boolean shared, String name) {
            return createTimer(name);
        }

        @Override
        public Timer createTimer(String name) {
            return current.timer(Kind.NEVER);
        }

        @Override
        public Scheduler getRaftScheduler(boolean shared, int workers, String name) {
            return createScheduler(workers, name);
        }

        @Override
        public Scheduler createScheduler(int workers, String name) {
            return current.scheduler();
        }
    }
}
