package raftdriver;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.io.Serializable;
import java.lang.reflect.Array;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Spliterator;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;

/** How the objects of a class are written as one other value, because their fields are closed or unfit. */
record Conversion(Class<?> type, Function<Object, Object> write, Function<Object, Object> read) {
    /** For the values of the JDK that have nothing better. */
    static final Conversion SERIALIZED =
            new Conversion(Serializable.class, Conversion::serialize, Conversion::deserialize);

    private static final List<Conversion> ALL = new CopyOnWriteArrayList<>();
    private static final Map<Class<?>, Optional<Conversion>> BY_CLASS = new ConcurrentHashMap<>();

    static {
        add(byte[].class, Conversion::latin1, text -> text.getBytes(ISO_8859_1));
        add(ByteBuffer.class, Conversion::remaining, ByteBuffer::wrap);
        add(UUID.class, UUID::toString, UUID::fromString);
        add(Optional.class, it -> ((Optional<?>) it).orElse(null), Optional::ofNullable);
        add(OptionalInt.class, it -> it.isEmpty() ? null : it.getAsInt(),
                it -> it == null ? OptionalInt.empty() : OptionalInt.of(it));
        add(OptionalLong.class, it -> it.isEmpty() ? null : it.getAsLong(),
                it -> it == null ? OptionalLong.empty() : OptionalLong.of(it));
        add(OptionalDouble.class, it -> it.isEmpty() ? null : it.getAsDouble(),
                it -> it == null ? OptionalDouble.empty() : OptionalDouble.of(it));
        add(AtomicBoolean.class, AtomicBoolean::get, AtomicBoolean::new);
        add(AtomicInteger.class, AtomicInteger::get, AtomicInteger::new);
        add(AtomicLong.class, AtomicLong::get, AtomicLong::new);
        add(AtomicReference.class, it -> ((AtomicReference<?>) it).get(), AtomicReference::new);
    }

    @SuppressWarnings("unchecked")
    static <T, V> void add(Class<T> type, Function<T, V> write, Function<V, T> read) {
        ALL.removeIf(known -> known.type == type);
        ALL.add(0, new Conversion(type, value -> write.apply(type.cast(value)), value -> read.apply((V) value)));
        BY_CLASS.clear();
    }

    /** Returns the conversion of a class, or else the latest one of a superclass, or null. */
    static Conversion of(Class<?> type) {
        return BY_CLASS.computeIfAbsent(type, key -> ALL.stream().filter(it -> it.type == key).findFirst()
                .or(() -> ALL.stream().filter(it -> it.type.isAssignableFrom(key)).findFirst())).orElse(null);
    }

    static String latin1(byte[] bytes) {
        return new String(bytes, ISO_8859_1);
    }

    static byte[] remaining(ByteBuffer buffer) {
        byte[] bytes = new byte[buffer.remaining()];
        buffer.duplicate().get(bytes);
        return bytes;
    }

    static List<Object> itemsOfArray(Object array) {
        List<Object> items = new ArrayList<>();
        for (int i = 0; i < Array.getLength(array); i++) {
            items.add(Array.get(array, i));
        }
        return items;
    }

    /** Tells whether the order of the items means something. A wrapper answers for what it wraps. */
    static boolean isOrdered(Collection<?> items) {
        return items instanceof List || items.spliterator().hasCharacteristics(Spliterator.ORDERED);
    }

    private static Object serialize(Object value) {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (ObjectOutputStream out = new ObjectOutputStream(bytes)) {
            out.writeObject(value);
        } catch (IOException failure) {
            throw Encoder.unfit(value, failure);
        }
        return Base64.getEncoder().encodeToString(bytes.toByteArray());
    }

    private static Object deserialize(Object text) {
        byte[] bytes = Base64.getDecoder().decode((String) text);
        try (ObjectInputStream in = new ObjectInputStream(new ByteArrayInputStream(bytes))) {
            return in.readObject();
        } catch (IOException | ClassNotFoundException failure) {
            throw Misuse.of("cannot decode the serialized value " + text, failure);
        }
    }
}
