package raftdriver;

import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.Random;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.LongConsumer;

/** What only the module jdk.unsupported can do. It is reached by reflection, so that no compiler warns. */
final class Jdk {
    private static final LongConsumer SEEDER = seeder();

    private Jdk() {}

    /** Returns a constructor that makes an object of a class, and runs only the given one of a superclass. */
    static Constructor<?> bareConstructor(Class<?> type, Constructor<?> ofSuperclass)
            throws ReflectiveOperationException {
        Class<?> factory = Class.forName("sun.reflect.ReflectionFactory");
        return (Constructor<?>) factory.getMethod("newConstructorForSerialization", Class.class, Constructor.class)
                .invoke(factory.getMethod("getReflectionFactory").invoke(null), type, ofSuperclass);
    }

    /** Lets {@link Math#random}, and the {@link ThreadLocalRandom} of this thread, begin again. */
    static void seedRandomNumbers(long seed) {
        SEEDER.accept(seed);
    }

    private static LongConsumer seeder() {
        try {
            Object unsafe = Reflect.get(Class.forName("sun.misc.Unsafe"), "theUnsafe");
            Field shared = Class.forName("java.lang.Math$RandomNumberGeneratorHolder")
                    .getDeclaredField("randomNumberGenerator");
            Random random = Reflect.call(unsafe, "getObject",
                    Reflect.<Object>call(unsafe, "staticFieldBase", shared),
                    Reflect.<Object>call(unsafe, "staticFieldOffset", shared));
            Object offset =
                    Reflect.call(unsafe, "objectFieldOffset", Thread.class.getDeclaredField("threadLocalRandomSeed"));
            Method putLong = unsafe.getClass().getMethod("putLong", Object.class, long.class, long.class);
            return seed -> {
                random.setSeed(seed);
                ThreadLocalRandom.current(); // Its first use would replace the seed.
                Reflect.invoke(putLong, unsafe, Thread.currentThread(), offset, seed);
            };
        } catch (ReflectiveOperationException | UnsupportedOperationException refused) {
            System.err.println("raftdriver: Math.random and ThreadLocalRandom stay random in this JDK: " + refused);
            return seed -> {};
        }
    }
}
