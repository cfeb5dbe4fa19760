package raftdriver;

import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.lang.reflect.RecordComponent;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/** What reflection says of a class. It is found out once. */
final class Layout {
    private static final ClassValue<Layout> KNOWN = new ClassValue<>() {
        @Override
        protected Layout computeValue(Class<?> type) {
            return new Layout(type);
        }
    };
    private static final Pattern JDK = Pattern.compile("(javax?|jdk|sun|com\\.sun)\\.");
    private static final Pattern LOGGERS = Pattern.compile("(java\\.util\\.logging|org\\.slf4j|ch\\.qos\\.logback"
            + "|org\\.apache\\.(log4j|logging|commons\\.logging))\\.");
    private static final List<Class<?>> SURROUNDINGS = List.of(Host.class, Disk.class, Server.class, Thread.class,
            ThreadGroup.class, ThreadLocal.class, ClassLoader.class, System.Logger.class, java.time.Clock.class,
            java.util.Random.class, java.util.Timer.class, java.util.concurrent.Executor.class,
            java.util.concurrent.ThreadFactory.class, java.util.concurrent.locks.Lock.class,
            java.util.concurrent.locks.ReadWriteLock.class, java.util.concurrent.locks.StampedLock.class,
            java.util.concurrent.locks.Condition.class);

    final Class<?> type;
    /** The name without the package and the outer classes. */
    final String name;
    /** The nearest class of the JDK among the class and its superclasses. Its fields are closed. */
    final Class<?> base;
    /** Whether it is no state of a Raft: a thread, a lock, a logger, an executor, a lambda or the host. */
    final boolean isSurrounding;
    /** Whether it has items that only the methods of a collection or a map can reach. */
    final boolean hasItems;
    /** The fields of an object that are declared outside the JDK, those of superclasses first. */
    final List<Field> fields = new ArrayList<>();
    private Constructor<?> constructor;

    private Layout(Class<?> type) {
        this.type = type;
        name = type.getSimpleName().isEmpty() ? type.getName().replaceAll(".*\\.", "") : type.getSimpleName();
        isSurrounding = type.isHidden() || java.lang.reflect.Proxy.isProxyClass(type)
                || LOGGERS.matcher(type.getName()).lookingAt()
                || SURROUNDINGS.stream().anyMatch(surrounding -> surrounding.isAssignableFrom(type));
        Class<?> owner = type;
        for (; owner != null && !isJdk(owner.getName()); owner = owner.getSuperclass()) {
            fields.addAll(0, Arrays.stream(owner.getDeclaredFields())
                    .filter(field -> !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible())
                    .toList());
        }
        base = owner == null ? Object.class : owner;
        hasItems = (Collection.class.isAssignableFrom(base) || Map.class.isAssignableFrom(base))
                && !Modifier.isAbstract(base.getModifiers());
    }

    static Layout of(Class<?> type) {
        return KNOWN.get(type);
    }

    static boolean isJdk(String className) {
        return JDK.matcher(className).lookingAt();
    }

    static Object read(Field field, Object object) {
        try {
            return field.get(object);
        } catch (IllegalAccessException refused) {
            throw Misuse.of("cannot read " + field, refused);
        }
    }

    /** Makes a record from its components, an exception from its message, and any other object from nothing. */
    Object make(Object... arguments) throws ReflectiveOperationException {
        if (constructor == null) {
            constructor = findConstructor();
        }
        return constructor.newInstance(arguments);
    }

    private Constructor<?> findConstructor() throws ReflectiveOperationException {
        if (type.isRecord()) {
            Constructor<?> canonical = type.getDeclaredConstructor(
                    Arrays.stream(type.getRecordComponents()).map(RecordComponent::getType).toArray(Class<?>[]::new));
            canonical.setAccessible(true);
            return canonical;
        }
        if (Throwable.class.isAssignableFrom(type)) {
            return Jdk.bareConstructor(type, Throwable.class.getConstructor(String.class));
        }
        return Jdk.bareConstructor(type, (hasItems ? base : Object.class).getConstructor());
    }
}
