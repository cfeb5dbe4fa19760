package raftdriver;

import java.util.concurrent.atomic.AtomicReference;

/** A mistake of the driver. It ends the hunt with an error, because a panic would blame the Raft. */
final class Misuse extends Error {
    private static final long serialVersionUID = 1;
    // A Raft may catch what is thrown through it.
    private static final AtomicReference<Misuse> FIRST = new AtomicReference<>();

    private Misuse(String text, Throwable cause) {
        super(text, cause);
    }

    static Misuse of(String text) {
        return of(text, null);
    }

    static Misuse of(String text, Throwable cause) {
        Misuse misuse = new Misuse(text, cause);
        FIRST.compareAndSet(null, misuse);
        return misuse;
    }

    /** Returns the first mistake since the last call, or null. */
    static Misuse take() {
        return FIRST.getAndSet(null);
    }
}
