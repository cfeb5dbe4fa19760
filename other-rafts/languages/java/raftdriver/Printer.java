package raftdriver;

import java.lang.reflect.Field;
import java.net.SocketAddress;
import java.net.URI;
import java.nio.ByteBuffer;
import java.time.temporal.TemporalAccessor;
import java.time.temporal.TemporalAmount;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;

/** Writes the text of {@link Reflect#text}. */
final class Printer {
    // The classes of the JDK whose own text has their content, and nothing else.
    private static final List<Class<?>> VALUES = List.of(Number.class, Boolean.class, Character.class,
            CharSequence.class, AtomicBoolean.class, UUID.class, BitSet.class, OptionalInt.class, OptionalLong.class,
            TemporalAccessor.class, TemporalAmount.class, Class.class, SocketAddress.class, URI.class);

    private final List<String> without;
    private final Ancestors ancestors = new Ancestors();

    Printer(String[] without) {
        this.without = Arrays.asList(without);
    }

    String text(Object value) {
        if (value instanceof String string) {
            StringBuilder quoted = new StringBuilder();
            Json.quote(string, '\'', quoted);
            return quoted.toString();
        }
        if (value == null || value instanceof Long || value instanceof Integer || value instanceof Boolean) {
            return String.valueOf(value);
        }
        if (value instanceof Enum<?> constant) {
            return constant.name();
        }
        if (Layout.of(value.getClass()).isSurrounding && !ancestors.isEmpty()) {
            return "_";
        }
        if (ancestors.stepsTo(value) > 0) {
            return "^" + ancestors.stepsTo(value);
        }
        ancestors.push(value);
        String text = content(value);
        ancestors.pop();
        return text;
    }

    Map<String, String> fields(Object object) {
        ancestors.push(object);
        Map<String, String> fields = ownFields(object);
        ancestors.pop();
        return fields;
    }

    private Map<String, String> ownFields(Object object) {
        Map<String, String> texts = new LinkedHashMap<>();
        for (Field field : Layout.of(object.getClass()).fields) {
            Object value = Layout.read(field, object);
            boolean isSurrounding = Layout.of(value == null ? field.getType() : value.getClass()).isSurrounding;
            if (!isSurrounding && !without.contains(field.getName())) {
                // A subclass may use a name again.
                texts.merge(field.getName(), text(value), (first, second) -> first + "/" + second);
            }
        }
        return texts;
    }

    private String content(Object value) {
        Layout layout = Layout.of(value.getClass());
        if (value instanceof byte[] bytes) {
            return text(Conversion.latin1(bytes));
        }
        if (layout.type.isArray()) {
            return items(Conversion.itemsOfArray(value));
        }
        // A timer or a call of the host shows only whether it is over.
        if (layout.base == layout.type || value instanceof Promise) {
            return ofJdk(value);
        }
        List<String> parts = new ArrayList<>();
        ownFields(value).forEach((name, text) -> parts.add(name + "=" + text));
        if (layout.hasItems || value instanceof Future && layout.base != Object.class) {
            parts.add(ofJdk(value));
        }
        return layout.name + "(" + String.join(" ", parts) + ")";
    }

    private String ofJdk(Object value) {
        if (value instanceof Collection<?> collection) {
            return items(collection);
        } else if (value instanceof Map<?, ?> map) {
            List<String> pairs = new ArrayList<>();
            map.forEach((key, item) -> pairs.add(text(key) + ":" + text(item)));
            Collections.sort(pairs);
            return "{" + String.join(" ", pairs) + "}";
        } else if (value instanceof Map.Entry<?, ?> pair) {
            return text(pair.getKey()) + ":" + text(pair.getValue());
        } else if (value instanceof Optional<?> optional) {
            return text(optional.orElse(null));
        } else if (value instanceof AtomicReference<?> reference) {
            return text(reference.get());
        } else if (value instanceof ByteBuffer buffer) {
            return text(Conversion.remaining(buffer));
        } else if (value instanceof Future<?> future) {
            return future.isDone() ? "done" : "open";
        }
        boolean isValue = VALUES.stream().anyMatch(type -> type.isInstance(value));
        return isValue ? value.toString() : Layout.of(value.getClass()).name;
    }

    private String items(Collection<?> collection) {
        List<String> items = new ArrayList<>();
        collection.forEach(item -> items.add(text(item)));
        if (collection instanceof Set || !Conversion.isOrdered(collection)) {
            Collections.sort(items);
        }
        return "[" + String.join(" ", items) + "]";
    }
}
