package raftdriver;

import java.util.Comparator;
import java.util.Map;
import java.util.function.Supplier;

/** A message that has left. Its methods add what the checker can use, and does not need. */
public final class Sent {
    static final Comparator<Sent> BY_CONNECTION =
            Comparator.<Sent>comparingInt(sent -> sent.afterWrites).thenComparingInt(sent -> sent.to);

    private final int to;
    private final int afterWrites;
    private final String message;
    private String text;
    private Long term;
    private String answers;

    /** Takes null for a message that nobody will read. */
    Sent(int to, Object message, int afterWrites) {
        this.to = to;
        this.afterWrites = afterWrites;
        this.message = message == null ? null : encode(message);
        this.text = message == null || message instanceof String ? null : Reflect.words(message);
    }

    static String encode(Object message) {
        return message instanceof String string ? string : Codec.encode(message);
    }

    /** Names the present term of the sender, which makes a search faster. */
    public Sent term(long term) {
        this.term = term;
        return this;
    }

    /** Sets the message as tables show it. An object has its class and its fields by default. */
    public Sent text(String text) {
        this.text = text;
        return this;
    }

    /** Is {@link #text(String)}, but makes the text only if somebody will read it. */
    public Sent text(Supplier<String> text) {
        return message == null ? this : text(text.get());
    }

    /** Makes the message the reply to the call with this request. */
    public Sent answers(String request) {
        answers = request;
        return this;
    }

    Map<String, Object> json() {
        if (message == null) {
            throw Misuse.of("the message to server " + to + " is null: send a string or an object");
        }
        return Json.object("to", to, "message", message, "term", term, "text", text, "answers", answers,
                "after_writes", afterWrites);
    }
}
