package raftdriver;

import java.util.List;

/**
 * A running server. It has a method for each input, and ignores those that it does not override.
 *
 * <p>An input ends when its method has returned and no task of the host can go on. Whatever is thrown is a panic.
 */
public interface Server {
    /** Shows the server, and changes nothing. The host adds its disk and its open calls. */
    View view() throws Exception;

    /** A message or the request of a call arrives. {@link Codec#decode} gives back an object that was sent. */
    default void receive(int from, String message) throws Exception {}

    /** The election timer of a server that does not lead runs out. */
    default void electionTimeout() throws Exception {}

    /** The heartbeat timer of a leader runs out. */
    default void heartbeat() throws Exception {}

    /** A client proposes a command to a leader, and does not wait for the result. */
    default void propose(String command) throws Exception {}

    /** The server replaces the entries that it has applied by a snapshot. */
    default void snapshot() throws Exception {}

    /** A client begins a linearizable read, which ends with {@link Host#answerRead} or {@link Host#refuseRead}. */
    default void read(long id) throws Exception {}

    /** A leader should hand over. */
    default void transfer(int to) throws Exception {}

    /** The time for a transfer is over. */
    default void endTransfer() throws Exception {}

    /** A leader should change to these members. */
    default void changeMembers(List<Integer> voters, List<Integer> learners) throws Exception {}

    /** A leader checks that a majority has answered since the last check. */
    default void checkQuorum() throws Exception {}

    /** The shortest election timeout has passed without a leader, so a vote is allowed again. */
    default void leaderSilent() throws Exception {}

    /** On an ordered network, the connection to a peer has broken. A new one is there at once. */
    default void disconnect(int peer) throws Exception {}

    /** Frees threads and files of a server that has crashed or is no longer needed. Nobody hears what it does now. */
    default void stop() throws Exception {}
}
