package raftdriver;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * What a hunt may do to the host of a server: {@code new Offers().jobs("write").errors()}. docs/driver-host.md
 * describes each part. The methods of {@link Host} also work if their part is not offered.
 */
public final class Offers {
    private final Map<String, Object> parts = new LinkedHashMap<>();
    private final Map<String, Object> clock = new LinkedHashMap<>();

    /** Offers nothing yet. */
    public Offers() {}

    /** Lets each {@link Host#job} of these kinds end late. A kind is one word, such as {@code write}. */
    public Offers jobs(String... kinds) {
        return with("jobs", List.of(kinds));
    }

    /** Lets operations fail; see {@link Host#fails}. */
    public Offers errors() {
        return with("errors", true);
    }

    /** Lets servers start outside the cluster; see {@link Host#isJoiner}. */
    public Offers joining() {
        return with("joining", true);
    }

    /** Has {@link Host#done}, {@link Host#refused} and {@link Host#unknown} checked. */
    public Offers outcomes() {
        return with("outcomes", true);
    }

    /** Promises that a command which is proposed again counts once. */
    public Offers retries() {
        return with("retries", true);
    }

    /** Says that learners campaign on purpose, so that one may lead. */
    public Offers learnersCampaign() {
        return with("learners_campaign", true);
    }

    /** Says that servers which do not lead take the requests of clients and operators too. */
    public Offers anyServer() {
        return with("any_server", true);
    }

    /** Lets time pass. A follower without a leader campaigns after at most so many ms. */
    public Offers clock(long electionTimeout) {
        return timing("election_timeout", electionTimeout);
    }

    /** Says that a lease answers reads, and lets one {@link #clock} run so many percent faster than another. */
    public Offers drift(int percent) {
        return timing("drift", percent);
    }

    /** Promises that a majority recovers by its {@link #clock} within so many election timeouts. */
    public Offers recovery(int electionTimeouts) {
        return timing("recovery", electionTimeouts);
    }

    /** Says that the Raft has threads of its own, so that one request may get two answers now and then. */
    public Offers threads() {
        return with("threads", true);
    }

    boolean has(String part) {
        return parts.containsKey(part);
    }

    /** Returns the field of the greeting, or null. */
    Map<String, Object> json() {
        return parts.isEmpty() ? null : parts;
    }

    private Offers timing(String name, long value) {
        clock.put(name, value);
        return with("clock", clock);
    }

    private Offers with(String part, Object value) {
        parts.put(part, value);
        return this;
    }
}
