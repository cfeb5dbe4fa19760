package raftdriver;

/**
 * A server that keeps its own time, such as one that counts ticks; see {@link Offers#clock}.
 * Timers that are tasks of the host's executors need no such code.
 */
public interface Clocked extends Server {
    /** Moves the clock on, at most up to the next timer, and fires that timer if it is due. */
    void waitFor(long ms) throws Exception;

    /** Returns the time until the next timer in ms, or 0 if none is set. */
    long timer() throws Exception;
}
