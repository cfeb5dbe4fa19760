package raftdriver;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;

/**
 * The other threads of this process, as Linux sees them.
 *
 * <p>The JVM cannot tell whether they sleep: a thread that was woken is {@code WAITING} until it gets a processor. The
 * JVM's own threads count too, because one of the server may wait for the collector or for a compiler's lock.
 */
final class Sleepers {
    private static final File TASKS = new File("/proc/self/task");
    private static final ThreadLocal<Sleepers> OTHERS = ThreadLocal.withInitial(Sleepers::new);
    // Most waits end within a few turns, and the shortest nap is longer than these.
    private static final int YIELDS = 8;
    private static final long NAP_NANOS = 50_000;

    private final String self;
    // The files stay open, because opening one takes longer than reading it.
    private final Map<String, RandomAccessFile> states = new HashMap<>();
    private final Map<String, RandomAccessFile> runTimes = new HashMap<>();
    private final byte[] buffer = new byte[64];
    private String obstacle;

    private Sleepers() {
        try {
            Path thread = Path.of("/proc/thread-self").toRealPath();
            self = thread.getFileName().toString();
            if (Files.readString(thread.resolve("schedstat")).startsWith("0 0 0")) {
                throw new IOException("schedstat counts nothing");
            }
        } catch (IOException missing) {
            throw Misuse.of("waiting for threads needs Linux, with /proc/thread-self/schedstat: " + missing);
        }
    }

    /** Returns when all threads but the caller have slept at one moment. */
    static void await(Duration limit) {
        Sleepers others = OTHERS.get();
        long start = System.nanoTime();
        Thread.yield();
        for (int turn = 0; !others.allSleep(); turn++) {
            if (System.nanoTime() - start > limit.toNanos()) {
                throw Misuse.of("the threads do not all sleep within " + limit.toMillis() + " ms: " + others.obstacle
                        + ". Replace what spins or polls by something that blocks");
            }
            if (turn < YIELDS) {
                Thread.yield();
            } else {
                LockSupport.parkNanos(NAP_NANOS);
            }
        }
    }

    /**
     * Threads are seen one by one, so one may wake another that was seen already, and fall asleep in time. But then
     * it has run, and its run time differs. A thread that it has started is missing in the first list.
     */
    private boolean allSleep() {
        try {
            List<String> threads = threads();
            List<String> before = runTimes(threads);
            for (String thread : threads) {
                String state = read(states, thread, "stat"); // Such as "17 (name) S 1 ..".
                int nameEnd = state.lastIndexOf(')');
                if (!state.startsWith(") S", nameEnd)) {
                    obstacle = "thread " + state.substring(0, nameEnd + 1) + " is awake";
                    return false;
                }
            }
            obstacle = "some wake up again and again";
            return before.equals(runTimes(threads()));
        } catch (IOException ended) {
            obstacle = ended.toString();
            return false;
        }
    }

    private List<String> threads() throws IOException {
        String[] all = TASKS.list();
        if (all == null) {
            throw new IOException("cannot list " + TASKS);
        }
        List<String> threads = new ArrayList<>(List.of(all));
        threads.remove(self);
        if (runTimes.size() > threads.size()) {
            for (String thread : List.copyOf(runTimes.keySet())) {
                if (!threads.contains(thread)) {
                    forget(thread);
                }
            }
        }
        return threads;
    }

    private List<String> runTimes(List<String> threads) throws IOException {
        List<String> times = new ArrayList<>(threads.size());
        for (String thread : threads) {
            times.add(read(runTimes, thread, "schedstat"));
        }
        return times;
    }

    private String read(Map<String, RandomAccessFile> files, String thread, String name) throws IOException {
        try {
            RandomAccessFile file = files.get(thread);
            if (file == null) {
                file = new RandomAccessFile(TASKS + "/" + thread + "/" + name, "r");
                files.put(thread, file);
            }
            file.seek(0);
            return new String(buffer, 0, Math.max(0, file.read(buffer)), ISO_8859_1);
        } catch (IOException ended) {
            forget(thread); // A later thread may get its number.
            throw ended;
        }
    }

    private void forget(String thread) throws IOException {
        for (Map<String, RandomAccessFile> files : List.of(states, runTimes)) {
            if (files.containsKey(thread)) {
                files.remove(thread).close();
            }
        }
    }
}
