package raftdriver;

import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/** What a server shows of its state. Every method returns the view; what is not set is 0, empty or nobody. */
public final class View {
    /** The role of a server. One that has stopped stays so until a restart. */
    public enum Role { FOLLOWER, PRE_CANDIDATE, CANDIDATE, LEADER, LEARNER, STOPPED }

    private final Map<String, Object> fields = new LinkedHashMap<>();
    private final List<Object> log = new ArrayList<>();
    private final Map<Integer, Object> followers = new TreeMap<>();
    private final Map<String, String> more = new TreeMap<>();

    /** Makes the view of a follower in term 0. */
    public View() {}

    /** Sets the current term. */
    public View term(long term) {
        return set("term", term);
    }

    /** Sets the vote in that term. Null, 0 and negative numbers mean nobody. */
    public View votedFor(Integer server) {
        return set("voted_for", somebody(server));
    }

    /** Sets the role: a {@link Role}, or a constant of your own enum that has the name of one. */
    public View role(Enum<?> role) {
        return role(role.name());
    }

    /** Sets the role by the name of a {@link Role}, in any case. */
    public View role(String role) {
        return set("role", role.toLowerCase(Locale.ROOT));
    }

    /** Sets the leader that the server follows. Null, 0 and negative numbers mean nobody. */
    public View leader(Integer server) {
        return set("leader", somebody(server));
    }

    /** Sets the last entry that a snapshot replaces. */
    public View snapshot(long index, long term) {
        return set("snapshot", Json.object("index", index, "term", term));
    }

    /** Sets the last entry that a snapshot replaces, and the members that the snapshot stores. */
    public View snapshot(long index, long term, Members members) {
        return set("snapshot", members.addTo(Json.object("index", index, "term", term)));
    }

    /** Adds a blank entry to the log, which begins after the snapshot. */
    public View entry(long term) {
        return entry(term, (String) null);
    }

    /** Adds an entry with a command, or a blank one if that is null. */
    public View entry(long term, String command) {
        log.add(Json.object("term", term, "command", command));
        return this;
    }

    /** Adds an entry that changes the members. */
    public View entry(long term, Members members) {
        log.add(members.addTo(Json.object("term", term, "when_applied", members.isWhenApplied())));
        return this;
    }

    /** Sets the commit index. */
    public View commit(long index) {
        return set("commit", index);
    }

    /** Sets the log index up to which the server has applied. */
    public View applied(long index) {
        return set("applied", index);
    }

    /** Sets the state machine: each command that the server has applied or restored, in order. */
    public View commands(Collection<String> commands) {
        return set("commands", commands);
    }

    /** Adds what a leader knows of a follower. */
    public View follower(int server, long match, long next) {
        followers.put(server, Json.object("match", match, "next", next));
        return this;
    }

    /** Shows what is stored, for a server that does not keep it on the host's disk. */
    public View disk(Object stored) {
        return set("disk", Reflect.text(stored));
    }

    /** Adds other state that decides what the server does. A check needs it, and a hunt does not. */
    public View more(String name, Object value) {
        more.put(name, value instanceof String string ? string : Reflect.text(value));
        return this;
    }

    /** Adds all {@link Reflect#fields} of an object as {@link #more}. */
    public View fieldsOf(Object object, String... without) {
        more.putAll(Reflect.fields(object, without));
        return this;
    }

    private View set(String name, Object value) {
        fields.put(name, value);
        return this;
    }

    private static Integer somebody(Integer server) {
        return server == null || server <= 0 ? null : server;
    }

    Map<String, Object> json() {
        Map<String, Object> json = Json.object("log", log, "followers", followers, "more", more);
        json.putAll(fields);
        return json;
    }
}
