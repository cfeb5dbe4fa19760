package raftdriver;

import java.lang.reflect.Array;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.concurrent.ConcurrentHashMap;

/** Reads what {@link Encoder} has written. */
final class Decoder {
    private static final Map<String, Class<?>> CLASSES = new ConcurrentHashMap<>();

    private final String text;
    private final Ancestors ancestors = new Ancestors();
    private int at;

    Decoder(String text) {
        this.text = text;
    }

    static boolean takesComparator(Class<?> type) {
        return SortedMap.class.isAssignableFrom(type) || SortedSet.class.isAssignableFrom(type)
                || type == PriorityQueue.class;
    }

    Object whole() {
        try {
            Object value = value();
            if (at < text.length()) {
                throw new IllegalArgumentException("trailing characters after the value");
            }
            return value;
        } catch (ReflectiveOperationException | RuntimeException failure) {
            throw Misuse.of("cannot decode at index " + at + " (" + failure + "). The text must come from "
                    + "Codec.encode; a class may need Codec.convert. Text: " + text, failure);
        }
    }

    private Object value() throws ReflectiveOperationException {
        int start = at;
        if (text.charAt(at) == '\'') {
            at = Json.endOfString(text, start);
            return Json.unquote(text, start, at);
        }
        while (at < text.length() && !isMark(text.charAt(at))) {
            at++;
        }
        String word = text.substring(start, at);
        if (!takes('(')) {
            return literal(word);
        }
        Class<?> type = CLASSES.get(word);
        if (type == null) {
            type = Class.forName(word);
            CLASSES.put(word, type);
        }
        ancestors.push(null); // Until the object exists.
        Object value = object(type);
        ancestors.pop();
        if (!takes(')')) {
            throw new IllegalArgumentException("unterminated " + word);
        }
        return value;
    }

    private Object literal(String word) {
        if (word.equals("null")) {
            return null;
        } else if (word.equals("true") || word.equals("false")) {
            return Boolean.valueOf(word);
        } else if (word.startsWith("^")) {
            Object ancestor = ancestors.back(Integer.parseInt(word.substring(1)));
            if (ancestor == null) {
                throw new IllegalArgumentException("a cycle begins at a record, an array or a converted value");
            }
            return ancestor;
        }
        String number = word.substring(0, word.length() - 1);
        return switch (word.charAt(number.length())) {
            case 'L' -> Long.valueOf(number);
            case 'S' -> Short.valueOf(number);
            case 'B' -> Byte.valueOf(number);
            case 'F' -> Float.valueOf(number);
            case 'D' -> Double.valueOf(number);
            case 'C' -> Character.valueOf((char) Integer.parseInt(number));
            default -> Integer.valueOf(word);
        };
    }

    @SuppressWarnings({"unchecked", "rawtypes"})
    private Object object(Class<?> type) throws ReflectiveOperationException {
        Conversion conversion = type == Conversion.SERIALIZED.type() ? Conversion.SERIALIZED : Conversion.of(type);
        Layout layout = Layout.of(type);
        if (conversion != null) {
            return conversion.read().apply(value());
        } else if (type.isEnum()) {
            return Enum.valueOf((Class) type, (String) value());
        } else if (type == EnumMap.class) {
            return new EnumMap((Map) value());
        } else if (type.isArray()) {
            return array(type.getComponentType());
        } else if (type.isRecord()) {
            Object[] components = new Object[layout.fields.size()];
            for (int i = 0; i < components.length; i++) {
                components[i] = field();
            }
            return layout.make(components);
        }
        Object object = empty(layout);
        ancestors.pop();
        ancestors.push(object);
        for (Field field : layout.fields) {
            field.set(object, field());
        }
        while (layout.hasItems && text.charAt(at) != ')') {
            if (object instanceof Map map) {
                map.put(item(), item());
            } else {
                ((Collection) object).add(item());
            }
        }
        return object;
    }

    private Object empty(Layout layout) throws ReflectiveOperationException {
        if (Throwable.class.isAssignableFrom(layout.type)) {
            return layout.make(new Object[] {value()});
        } else if (layout.base == layout.type && takesComparator(layout.type)) {
            return layout.type.getConstructor(Comparator.class).newInstance(new Object[] {value()});
        }
        return layout.make();
    }

    private Object array(Class<?> component) throws ReflectiveOperationException {
        List<Object> items = new ArrayList<>();
        while (text.charAt(at) != ')') {
            items.add(item());
        }
        Object array = Array.newInstance(component, items.size());
        for (int i = 0; i < items.size(); i++) {
            Array.set(array, i, items.get(i));
        }
        return array;
    }

    private Object field() throws ReflectiveOperationException {
        at = text.indexOf('=', at) + 1;
        if (at == 0) {
            throw new IllegalArgumentException("a field is missing");
        }
        return value();
    }

    private Object item() throws ReflectiveOperationException {
        takes(',');
        return value();
    }

    private static boolean isMark(char next) {
        return next == '(' || next == ')' || next == ',';
    }

    private boolean takes(char mark) {
        boolean isThere = at < text.length() && text.charAt(at) == mark;
        at += isThere ? 1 : 0;
        return isThere;
    }
}
