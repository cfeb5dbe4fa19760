package raftdriver;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;

/**
 * The other threads of this process, as Linux sees them. The JVM cannot tell whether they sleep: a thread that was
 * woken is {@code WAITING} until it gets a processor.
 */
final class Sleepers {
    private static final File TASKS = new File("/proc/self/task");
    private static final ThreadLocal<Sleepers> OF_CALLER = ThreadLocal.withInitial(Sleepers::new);
    // Threads of HotSpot that do not work for a parked thread. Linux keeps 15 letters of a name.
    private static final Pattern CHORES = Pattern.compile("\\((C[12] CompilerThre|Sweeper thread|VM Periodic Tas"
            + "|Service Thread|Monitor Deflati|Notification Th|Signal Dispatch|Reference Handl|Finalizer"
            + "|Common-Cleaner)\\)");
    // Most waits are shorter than two naps would be.
    private static final long SPIN_NANOS = 200_000;
    private static final long NAP_NANOS = 50_000;

    /** The files of a thread stay open, because opening one takes longer than reading it. */
    private record Other(String id, RandomAccessFile stat, RandomAccessFile schedstat, boolean doesChores) {}

    private final String self;
    private final Map<String, Other> others = new HashMap<>();
    private final byte[] buffer = new byte[64];
    private String obstacle;

    private Sleepers() {
        try {
            Path thread = Path.of("/proc/thread-self").toRealPath();
            self = thread.getFileName().toString();
            if (Files.readString(thread.resolve("schedstat")).startsWith("0 0 0")) {
                throw new IOException("schedstat reports no activity");
            }
        } catch (IOException missing) {
            throw Misuse.of("waiting for threads needs Linux, with /proc/thread-self/schedstat: " + missing);
        }
    }

    /** Returns when all threads but the caller have slept at one moment. */
    static void await(Duration limit) {
        Sleepers sleepers = OF_CALLER.get();
        long start = System.nanoTime();
        while (System.nanoTime() - start < SPIN_NANOS) {
            Thread.yield();
            if (areParked() && sleepers.allSleep()) {
                return;
            }
        }
        while (!sleepers.allSleep()) {
            if (System.nanoTime() - start > limit.toNanos()) {
                throw Misuse.of("the threads did not all become idle within " + limit.toMillis() + " ms: "
                        + sleepers.obstacle + ". Replace spinning or polling with a blocking wait");
            }
            LockSupport.parkNanos(NAP_NANOS);
        }
    }

    /**
     * Threads are seen one by one, so one may wake another that was seen already, and fall asleep in time. But then
     * its run time has changed, or the list of the threads.
     */
    private boolean allSleep() {
        // A thread that is not parked may sleep at a lock of a compiler. Otherwise the chores would only cost time.
        boolean areParked = areParked();
        List<Other> watched = others.values().stream().filter(other -> !(areParked && other.doesChores())).toList();
        obstacle = "threads keep starting, exiting or waking up";
        try {
            List<String> before = runTimes(watched);
            if (before.contains("")) {
                update();
                return false;
            }
            List<String> awake = awake(watched);
            if (!awake.isEmpty()) {
                obstacle = "awake are " + String.join(", ", awake);
                return false;
            }
            return areParked == areParked() && !update() && before.equals(runTimes(watched));
        } catch (IOException failure) {
            obstacle = failure.toString(); // Mostly, a thread has ended before its files were open.
            return false;
        }
    }

    private static boolean areParked() {
        Thread[] threads = new Thread[Thread.activeCount() + 1];
        return Arrays.stream(threads, 0, Thread.enumerate(threads)).allMatch(thread -> thread == Thread.currentThread()
                || thread.getState() == Thread.State.WAITING || thread.getState() == Thread.State.TIMED_WAITING);
    }

    private List<String> awake(List<Other> threads) throws IOException {
        List<String> names = new ArrayList<>();
        for (Other other : threads) {
            String stat = read(other, other.stat()); // Such as "17 (name) S 1 ..".
            int nameEnd = stat.lastIndexOf(')');
            if (nameEnd > 0 && !stat.startsWith(") S", nameEnd)) {
                names.add(stat.substring(stat.indexOf('(') + 1, nameEnd));
            }
        }
        return names;
    }

    private List<String> runTimes(List<Other> threads) throws IOException {
        List<String> times = new ArrayList<>();
        for (Other other : threads) {
            times.add(read(other, other.schedstat()));
        }
        return times;
    }

    /** Returns the beginning of a file, or nothing if its thread has ended. A later thread may get the same id. */
    private String read(Other other, RandomAccessFile file) throws IOException {
        try {
            file.seek(0);
            return new String(buffer, 0, Math.max(0, file.read(buffer)), ISO_8859_1);
        } catch (IOException ended) {
            forget(other);
            return "";
        }
    }

    /** Follows the threads that begin and end, and tells whether there were any. */
    private boolean update() throws IOException {
        String[] listed = TASKS.list();
        if (listed == null) {
            throw new IOException("cannot list " + TASKS);
        }
        List<String> ids = new ArrayList<>(Arrays.asList(listed));
        ids.remove(self);
        if (ids.size() == others.size() && others.keySet().containsAll(ids)) {
            return false;
        }
        for (Other other : List.copyOf(others.values())) {
            if (!ids.contains(other.id())) {
                forget(other);
            }
        }
        for (String id : ids) {
            if (!others.containsKey(id)) {
                others.put(id, open(id));
            }
        }
        return true;
    }

    private Other open(String id) throws IOException {
        RandomAccessFile stat = new RandomAccessFile(TASKS + "/" + id + "/stat", "r");
        try {
            boolean doesChores = CHORES.matcher(new String(buffer, 0, stat.read(buffer), ISO_8859_1)).find();
            return new Other(id, stat, new RandomAccessFile(TASKS + "/" + id + "/schedstat", "r"), doesChores);
        } catch (IOException ended) {
            stat.close();
            throw ended;
        }
    }

    private void forget(Other other) throws IOException {
        others.remove(other.id());
        other.stat().close();
        other.schedstat().close();
    }
}
