package raftdriver;

import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Writes the text of {@link Codec}.
 *
 * <p>A value is a literal, {@code ^STEPS} for a cycle, or {@code CLASS(PARTS)}. The parts are what its constructor
 * needs, then the fields as {@code NAME=VALUE}, then the items; a map has keys and values in turn.
 */
final class Encoder {
    private static final Map<Class<?>, Class<?>> STAND_INS = new ConcurrentHashMap<>();

    private final StringBuilder out = new StringBuilder(256);
    private final Ancestors ancestors = new Ancestors();

    static Misuse unfit(Object value, Throwable cause) {
        return Misuse.of("cannot encode a " + value.getClass().getName() + ": keep it out of messages and stored "
                + "values, or call Codec.convert for the class that contains it", cause);
    }

    String text(Object value) {
        write(value);
        return out.toString();
    }

    private void write(Object value) {
        if (value instanceof String string) {
            Json.quote(string, '\'', out);
        } else if (value == null || value instanceof Integer || value instanceof Boolean) {
            out.append(value);
        } else if (value instanceof Long number) {
            out.append(number.longValue()).append('L');
        } else if (value instanceof Character letter) {
            out.append((int) letter).append('C');
        } else if (value instanceof Byte || value instanceof Short
                || value instanceof Float || value instanceof Double) {
            // The sign lets "NaN" and "Infinity" begin as numbers do.
            out.append(value.toString().startsWith("-") ? "" : "+").append(value);
            out.append(value.getClass().getSimpleName().charAt(0));
        } else if (ancestors.stepsTo(value) > 0) {
            out.append('^').append(ancestors.stepsTo(value));
        } else {
            ancestors.push(value);
            object(value);
            out.append(')');
            ancestors.pop();
        }
    }

    private void object(Object value) {
        Conversion conversion = Conversion.of(value.getClass());
        Layout layout = Layout.of(value.getClass());
        if (conversion != null) {
            open(conversion.type()).write(conversion.write().apply(value));
        } else if (value instanceof Enum<?> constant) {
            open(constant.getDeclaringClass()).write(constant.name());
        } else if (layout.isSurrounding) {
            throw unfit(value, null);
        } else if (layout.type.isArray()) {
            open(layout.type).items(Conversion.itemsOfArray(value));
        } else if (value instanceof Throwable failure) {
            open(layout.type).write(failure.getMessage());
            fields(value, layout);
        } else if (layout.base != layout.type || layout.type == Object.class) {
            open(layout.type).fields(value, layout);
            if (layout.hasItems) {
                items(value);
            }
        } else if (layout.hasItems && !(value instanceof EnumSet || value instanceof EnumMap)) {
            Class<?> type = standIn(value);
            open(type);
            if (Decoder.takesComparator(type)) {
                write(comparator(value));
            }
            items(value);
        } else if (value instanceof EnumMap<?, ?> map && !map.isEmpty()) {
            open(EnumMap.class).write(new LinkedHashMap<>(map));
        } else {
            open(Conversion.SERIALIZED.type()).write(Conversion.SERIALIZED.write().apply(value));
        }
    }

    private Encoder open(Class<?> type) {
        out.append(type.getName()).append('(');
        return this;
    }

    private StringBuilder nextPart() {
        return out.charAt(out.length() - 1) == '(' ? out : out.append(',');
    }

    private void fields(Object value, Layout layout) {
        for (Field field : layout.fields) {
            nextPart().append(field.getName()).append('=');
            write(Layout.read(field, value));
        }
    }

    private void items(Object value) {
        List<String> items = new ArrayList<>();
        if (value instanceof Map<?, ?> map) {
            map.forEach((key, item) -> items.add(aside(key) + "," + aside(item)));
        } else {
            ((Collection<?>) value).forEach(item -> items.add(aside(item)));
        }
        if (!isOrdered(value)) {
            Collections.sort(items);
        }
        items.forEach(item -> nextPart().append(item));
    }

    private String aside(Object value) {
        int start = out.length();
        write(value);
        String text = out.substring(start);
        out.setLength(start);
        return text;
    }

    private static boolean isOrdered(Object value) {
        return Conversion.isOrdered(value instanceof Map<?, ?> map ? map.keySet() : (Collection<?>) value);
    }

    /** Returns the class of a collection of the JDK, or one that is like it if nobody can construct that. */
    private static Class<?> standIn(Object value) {
        Class<?> type = STAND_INS.computeIfAbsent(value.getClass(), key -> {
            try {
                return key.getConstructor().canAccess(null) ? key : Object.class;
            } catch (NoSuchMethodException absent) {
                return Object.class;
            }
        });
        if (type != Object.class) {
            return type;
        } else if (value instanceof SortedMap || value instanceof SortedSet) {
            return value instanceof Map ? TreeMap.class : TreeSet.class;
        } else if (value instanceof Map) {
            return isOrdered(value) ? LinkedHashMap.class : HashMap.class;
        } else if (value instanceof Set) {
            return isOrdered(value) ? LinkedHashSet.class : HashSet.class;
        }
        return ArrayList.class;
    }

    private static Comparator<?> comparator(Object value) {
        if (value instanceof SortedMap<?, ?> map) {
            return map.comparator();
        }
        return value instanceof SortedSet<?> set ? set.comparator() : ((PriorityQueue<?>) value).comparator();
    }
}
