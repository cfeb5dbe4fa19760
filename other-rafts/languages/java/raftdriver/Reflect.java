package raftdriver;

import java.lang.invoke.MethodType;
import java.lang.reflect.Array;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** Reaches what a Raft keeps private. A name that does not exist ends the hunt with an error, and is no panic. */
public final class Reflect {
    /** Its methods are written out, because those that the JVM makes for a record cost each start of a process. */
    private record Name(Class<?> type, String name) {
        @Override
        public boolean equals(Object other) {
            return other instanceof Name that && type == that.type && name.equals(that.name);
        }

        @Override
        public int hashCode() {
            return name.hashCode();
        }
    }

    private static final Map<Name, Field> FIELDS = new ConcurrentHashMap<>();
    private static final Map<Name, List<Method>> METHODS = new ConcurrentHashMap<>();

    private Reflect() {}

    /**
     * Returns a value as a text that is the same for the same content, in every process.
     *
     * <p>It reads private fields, sorts sets and maps, and writes a cycle as {@code ^} and the steps to go back. It
     * leaves out threads, locks, loggers, executors, clocks, lambdas, the host and the {@link Server}, and at any depth
     * the fields with the given names. Times stay: name them.
     */
    public static String text(Object value, String... without) {
        return new Printer(without).text(value);
    }

    /** Returns the {@link #text} of each field of an object. */
    public static Map<String, String> fields(Object object, String... without) {
        return new Printer(without).fields(object);
    }

    /** Returns a message for tables. The checker takes the first word for its kind. */
    static String words(Object message) {
        return text(message).replaceFirst("^([^\\[{(]+)\\((.*)\\)$", "$1 $2").strip();
    }

    /** Returns a field, such as {@code get(node, "state.log.lastIndex")}. A {@code Class} has the static fields. */
    @SuppressWarnings("unchecked")
    public static <T> T get(Object object, String path) {
        Object value = object;
        for (String name : path.split("\\.")) {
            value = Layout.read(field(value, name), value);
        }
        return (T) value;
    }

    /** Sets a field as {@link #get} finds it. It may be final, unless it is static or in a record. */
    public static void set(Object object, String path, Object value) {
        int dot = path.lastIndexOf('.');
        Object owner = dot < 0 ? object : get(object, path.substring(0, dot));
        try {
            field(owner, path.substring(dot + 1)).set(owner, value);
        } catch (IllegalAccessException | IllegalArgumentException refused) {
            throw Misuse.of("cannot set " + path + ": " + refused.getMessage(), refused);
        }
    }

    /** Calls the method that takes these arguments, and throws what it throws. A {@code Class} has the static ones. */
    @SuppressWarnings("unchecked")
    public static <T> T call(Object object, String name, Object... arguments) {
        Method method = method(object, name, arguments);
        if (method == null) {
            throw Misuse.of(typeOf(object, name).getName() + " has no method " + name + " for these arguments");
        }
        return (T) invoke(method, object, arguments);
    }

    /**
     * Implements a wide interface by the methods of the same names that an object has, such as {@code new Object()
     * {..}}. The others keep their default, or else do nothing and return null, 0 or false.
     */
    public static <T> T implement(Class<T> type, Object methods) {
        InvocationHandler handler = (proxy, wanted, given) -> {
            Object[] arguments = given == null ? new Object[0] : given;
            if (wanted.getName().equals("equals") && wanted.getDeclaringClass() == Object.class) {
                return proxy == arguments[0];
            }
            Method method = method(methods, wanted.getName(), arguments);
            if (method != null) {
                return invoke(method, methods, arguments);
            }
            if (wanted.isDefault()) {
                return InvocationHandler.invokeDefault(proxy, wanted, arguments);
            }
            Class<?> result = wanted.getReturnType();
            return result == void.class ? null : Array.get(Array.newInstance(result, 1), 0);
        };
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }

    static Object invoke(Method method, Object object, Object... arguments) {
        try {
            return method.invoke(object, arguments);
        } catch (InvocationTargetException thrown) {
            throw Reflect.<RuntimeException>unchecked(thrown.getCause());
        } catch (IllegalAccessException | IllegalArgumentException refused) {
            throw Misuse.of("cannot call " + method, refused);
        }
    }

    @SuppressWarnings("unchecked")
    private static <E extends Throwable> E unchecked(Throwable thrown) throws E {
        throw (E) thrown;
    }

    private static Class<?> typeOf(Object object, String name) {
        if (object == null) {
            throw Misuse.of("cannot reach " + name + ", because its object is null");
        }
        return object instanceof Class<?> type ? type : object.getClass();
    }

    private static Field field(Object object, String name) {
        return FIELDS.computeIfAbsent(new Name(typeOf(object, name), name), key -> {
            for (Class<?> owner = key.type(); owner != null; owner = owner.getSuperclass()) {
                for (Field field : owner.getDeclaredFields()) {
                    if (field.getName().equals(name) && field.trySetAccessible()) {
                        return field;
                    }
                }
            }
            List<String> names = Layout.of(key.type()).fields.stream().map(Field::getName).toList();
            throw Misuse.of(key.type().getName() + " has no field " + name + "; it has " + names);
        });
    }

    /** Returns the first method that fits, with those of subclasses first, or null. */
    private static Method method(Object object, String name, Object[] arguments) {
        for (Method method : METHODS.computeIfAbsent(new Name(typeOf(object, name), name), Reflect::methods)) {
            if (fits(method.getParameterTypes(), arguments)) {
                return method;
            }
        }
        return null;
    }

    private static List<Method> methods(Name key) {
        List<Method> methods = new ArrayList<>();
        for (Class<?> owner = key.type(); owner != null; owner = owner.getSuperclass()) {
            // The JVM lists methods in no fixed order.
            Arrays.stream(owner.getDeclaredMethods())
                    .filter(method -> method.getName().equals(key.name()))
                    .sorted((a, b) -> a.toString().compareTo(b.toString()))
                    .forEach(methods::add);
        }
        Arrays.stream(key.type().getMethods()).filter(Method::isDefault).forEach(methods::add);
        methods.removeIf(method -> !method.getName().equals(key.name()) || !method.trySetAccessible());
        return methods;
    }

    private static boolean fits(Class<?>[] parameters, Object[] arguments) {
        boolean fits = parameters.length == arguments.length;
        for (int i = 0; fits && i < parameters.length; i++) {
            Class<?> type = parameters[i];
            fits = type.isPrimitive()
                    ? MethodType.methodType(type).wrap().returnType().isInstance(arguments[i])
                            || type == long.class && arguments[i] instanceof Integer
                    : arguments[i] == null || type.isInstance(arguments[i]);
        }
        return fits;
    }
}
