package raftdriver;

import java.util.function.Function;

/**
 * Objects as text, so that a driver needs no codec of its own. The same content has the same text in every process.
 *
 * <p>It takes plain classes with any constructors, records, enums, arrays, exceptions, the collections of the JDK,
 * {@code Optional}, {@code UUID}, {@code ByteBuffer}, atomics, and the JDK's other serializable values. A cycle is
 * kept. An object that is reached twice becomes two, and a collection that cannot be changed becomes one that can.
 *
 * <p>Decoding makes objects of any class that the text names, so it is only for texts that {@link #encode} has written.
 */
public final class Codec {
    private Codec() {}

    /** Returns the text of a value, such as {@code my.Vote(term=2L,granted=true)}. */
    public static String encode(Object value) {
        return new Encoder().text(value);
    }

    /** Returns a new object from its text. */
    @SuppressWarnings("unchecked")
    public static <T> T decode(String text) {
        return (T) new Decoder(text).whole();
    }

    /** Returns a deep copy. */
    public static <T> T copy(T value) {
        return decode(encode(value));
    }

    /**
     * Writes the objects of a class and its subclasses as other values. That is for a class with caches, handles or
     * lambdas in its fields, and for one whose objects are compared by {@code ==}. Call it before the first use.
     */
    public static <T, V> void convert(Class<T> type, Function<T, V> write, Function<V, T> read) {
        Conversion.add(type, write, read);
    }
}
