package harrow;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.reflect.Array;
import java.lang.reflect.RecordComponent;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;

/** JSON with exact numbers. {@link Harrow} lists the types of the values. */
public final class Json {
    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    /** Reads one value. This is not a validator: it overlooks some errors, such as a missing comma. */
    public static Object parse(String text) {
        Json json = new Json(text.concat("\n")); // a number must end before the text does
        try {
            Object value = json.readValue();
            if (json.text.substring(json.at).isBlank()) return value;
        } catch (IndexOutOfBoundsException | ClassCastException | NumberFormatException e) {
            throw new IllegalArgumentException("not JSON: " + text, e);
        }
        throw new IllegalArgumentException("more than one value: " + text);
    }

    static Object decode(String line) {
        return parse(line);
    }

    static byte[] encode(Object value) {
        return stringify(value).concat("\n").getBytes(UTF_8);
    }

    private boolean skip(String token) {
        while (text.charAt(at) <= ' ') at++;
        boolean found = text.startsWith(token, at);
        if (found) at += token.length();
        return found;
    }

    private Object readValue() {
        if (skip("\"")) return readString();
        if (skip("null")) return null;
        if (skip("true")) return true;
        if (skip("false")) return false;
        if (skip("[")) {
            List<Object> list = new ArrayList<>();
            for (; !skip("]"); skip(",")) list.add(readValue());
            return list;
        }
        if (skip("{")) {
            Map<String, Object> map = new LinkedHashMap<>();
            for (; !skip("}"); skip(",")) {
                String key = (String)readValue();
                skip(":");
                map.put(key, readValue());
            }
            return map;
        }
        return readNumber();
    }

    private Number readNumber() {
        int start = at;
        while ("-0123456789".indexOf(text.charAt(at)) >= 0) at++;
        int integerEnd = at;
        while ("+-.0123456789Ee".indexOf(text.charAt(at)) >= 0) at++;
        if (at > integerEnd) return new BigDecimal(text.substring(start, at));
        BigInteger integer = new BigInteger(text.substring(start, at));
        return integer.bitLength() < Long.SIZE ? Long.valueOf(integer.longValue()) : integer;
    }

    private String readString() {
        StringBuilder out = new StringBuilder();
        for (char c = text.charAt(at++); c != '"'; c = text.charAt(at++)) {
            if (c != '\\') {
                out.append(c);
            } else if (text.charAt(at) == 'u') {
                out.append((char)Integer.parseInt(text, at + 1, at + 5, 16));
                at += 5;
            } else {
                out.append("\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(text.charAt(at++))));
            }
        }
        return out.toString();
    }

    /** Writes a value on one line. */
    public static String stringify(Object value) {
        if (value == null || value instanceof Boolean) return String.valueOf(value);
        if (value instanceof CharSequence) return quote(value.toString());
        if (value instanceof Number) return new BigDecimal(value.toString()).toString(); // refuses NaN
        if (value instanceof Record) return stringify(components(value));
        if (value instanceof Map) {
            StringJoiner out = new StringJoiner(",", "{", "}");
            for (Map.Entry<?, ?> entry : ((Map<?, ?>)value).entrySet()) {
                out.add(quote(entry.getKey().toString()) + ":" + stringify(entry.getValue()));
            }
            return out.toString();
        }

        Object array = value instanceof Collection ? ((Collection<?>)value).toArray() : value;
        if (!array.getClass().isArray()) throw new IllegalArgumentException(value.getClass() + " is not JSON");
        StringJoiner out = new StringJoiner(",", "[", "]");
        for (int i = 0; i < Array.getLength(array); i++) out.add(stringify(Array.get(array, i)));
        return out.toString();
    }

    private static Map<String, Object> components(Object value) {
        Map<String, Object> map = new LinkedHashMap<>();
        for (RecordComponent component : value.getClass().getRecordComponents()) {
            try {
                var accessor = component.getAccessor();
                accessor.setAccessible(true); // the record need not be public
                map.put(component.getName(), accessor.invoke(value));
            } catch (ReflectiveOperationException e) {
                throw new IllegalArgumentException("cannot read " + component, e);
            }
        }
        return map;
    }

    private static String quote(String string) {
        StringBuilder out = new StringBuilder("\"");
        for (char c : string.toCharArray()) {
            if (c == '"' || c == '\\') out.append('\\');
            if (c < ' ') {
                out.append(String.format("\\u%04x", (int)c));
            } else {
                out.append(c);
            }
        }
        return out.append('"').toString();
    }
}
