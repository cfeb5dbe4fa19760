package raftdriver;

import java.util.Collection;
import java.util.Map;
import java.util.TreeSet;

/** The members in an entry or a snapshot of a {@link View}: {@code Members.voters(ids).learners(others)}. */
public final class Members {
    private final Map<String, Object> lists = Json.object();
    private boolean whenApplied;

    private Members() {}

    /** Begins with the servers that vote. */
    public static Members voters(Collection<Integer> servers) {
        return new Members().set("voters", servers);
    }

    /** Sets the servers that get the log, and do not vote. */
    public Members learners(Collection<Integer> servers) {
        return set("learners", servers);
    }

    /** Sets the former voters of a joint configuration. */
    public Members oldVoters(Collection<Integer> servers) {
        return set("old_voters", servers);
    }

    /** Says that servers use the members of an entry only once they apply it. */
    public Members whenApplied() {
        whenApplied = true;
        return this;
    }

    private Members set(String name, Collection<Integer> servers) {
        lists.put(name, servers.isEmpty() && !name.equals("voters") ? null : new TreeSet<>(servers));
        return this;
    }

    boolean isWhenApplied() {
        return whenApplied;
    }

    Map<String, Object> addTo(Map<String, Object> object) {
        object.putAll(lists);
        return object;
    }
}
