package raftdriver;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The JSON of the protocol, whose numbers are whole. Values are maps, lists, strings, longs, booleans and null. */
final class Json {
    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    /** Returns an object from names and values in turn. */
    static Map<String, Object> object(Object... fields) {
        Map<String, Object> object = new LinkedHashMap<>();
        for (int i = 0; i < fields.length; i += 2) {
            object.put((String) fields[i], fields[i + 1]);
        }
        return object;
    }

    /** Writes a value without the fields that are null. */
    static void write(Object value, StringBuilder out) {
        if (value instanceof String string) {
            quote(string, '"', out);
        } else if (value instanceof Map<?, ?> object) {
            int first = out.append('{').length();
            for (Map.Entry<?, ?> field : object.entrySet()) {
                if (field.getValue() != null) {
                    quote(field.getKey().toString(), '"', out.length() > first ? out.append(',') : out);
                    write(field.getValue(), out.append(':'));
                }
            }
            out.append('}');
        } else if (value instanceof Collection<?> list) {
            int first = out.append('[').length();
            for (Object item : list) {
                write(item, out.length() > first ? out.append(',') : out);
            }
            out.append(']');
        } else {
            out.append(value);
        }
    }

    /** Writes a string in ASCII between two marks, with the escapes of JSON. */
    static void quote(String string, char mark, StringBuilder out) {
        int plain = 0;
        while (plain < string.length() && isPlain(string.charAt(plain), mark)) {
            plain++;
        }
        out.append(mark).append(string.substring(0, plain));
        for (int i = plain; i < string.length(); i++) {
            char next = string.charAt(i);
            if (isPlain(next, mark)) {
                out.append(next);
            } else if (next == mark || next == '\\') {
                out.append('\\').append(next);
            } else {
                out.append("\\u").append(Integer.toHexString(0x10000 | next), 1, 5);
            }
        }
        out.append(mark);
    }

    private static boolean isPlain(char next, char mark) {
        return next >= ' ' && next <= '~' && next != mark && next != '\\';
    }

    /** Returns the index after the string whose first mark is at an index. */
    static int endOfString(String text, int start) {
        int end = start;
        int backslashes;
        do {
            end = text.indexOf(text.charAt(start), end + 1);
            if (end < 0) {
                throw Misuse.of("unterminated string: " + text.substring(start));
            }
            backslashes = 0;
            while (text.charAt(end - backslashes - 1) == '\\') {
                backslashes++;
            }
        } while (backslashes % 2 == 1);
        return end + 1;
    }

    /** Returns the string between two indexes, which include its marks. */
    static String unquote(String text, int start, int end) {
        String raw = text.substring(start + 1, end - 1);
        if (raw.indexOf('\\') < 0) {
            return raw;
        }
        StringBuilder string = new StringBuilder(raw.length());
        for (int i = 0; i < raw.length(); i++) {
            char next = raw.charAt(i);
            if (next != '\\') {
                string.append(next);
            } else if (raw.charAt(++i) == 'u') {
                string.append((char) Integer.parseInt(raw, i + 1, i + 5, 16));
                i += 4;
            } else {
                int control = "bfnrt".indexOf(raw.charAt(i));
                string.append(control < 0 ? raw.charAt(i) : "\b\f\n\r\t".charAt(control));
            }
        }
        return string.toString();
    }

    static Object parse(String text) {
        return new Json(text).value();
    }

    private Object value() {
        if (takes('{')) {
            Map<Object, Object> object = new HashMap<>(8);
            while (!takes('}')) {
                Object name = value();
                takes(':');
                object.put(name, value());
                takes(',');
            }
            return object;
        }
        if (takes('[')) {
            List<Object> list = new ArrayList<>();
            while (!takes(']')) {
                list.add(value());
                takes(',');
            }
            return list;
        }
        int start = at;
        if (text.charAt(at) == '"') {
            at = endOfString(text, start);
            return unquote(text, start, at);
        }
        while (Character.isLetterOrDigit(text.charAt(at))) {
            at++;
        }
        String word = text.substring(start, at);
        return switch (word) {
            case "null" -> null;
            case "true", "false" -> Boolean.valueOf(word);
            default -> Long.valueOf(word);
        };
    }

    private boolean takes(char mark) {
        while (text.charAt(at) <= ' ') {
            at++;
        }
        boolean isThere = text.charAt(at) == mark;
        at += isThere ? 1 : 0;
        return isThere;
    }
}
