package raftdriver;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;

/** The work in the background of one server that has not ended, and the kinds of it that are held. */
final class Jobs {
    private record Job(String name, String kind, boolean anyOrder, Runnable work) {}

    private final List<Job> open = new ArrayList<>();
    private final Set<String> held = new HashSet<>();

    synchronized void add(String name, boolean anyOrder, Runnable work) {
        open.add(new Job(name, name.split(" ", 2)[0], anyOrder, work));
    }

    void hold(String kind) {
        held.add(kind);
    }

    void release() {
        held.clear();
    }

    void finish(String name) {
        end(job -> job.name().equals(name));
    }

    /** Ends the oldest job that is not held, if there is one. */
    boolean runOne() {
        return end(job -> !held.contains(job.kind()));
    }

    /** Returns the names of the held jobs that may end next. */
    synchronized List<String> shown() {
        return next().stream().filter(job -> held.contains(job.kind())).map(Job::name).distinct().toList();
    }

    private boolean end(Predicate<Job> choose) {
        Job job = take(choose);
        if (job != null) {
            job.work().run();
        }
        return job != null;
    }

    private synchronized Job take(Predicate<Job> choose) {
        Job job = open.isEmpty() ? null : next().stream().filter(choose).findFirst().orElse(null);
        open.remove(job);
        return job;
    }

    private List<Job> next() {
        Set<String> kinds = new HashSet<>();
        return open.stream().filter(job -> job.anyOrder() || kinds.add(job.kind())).toList();
    }
}
