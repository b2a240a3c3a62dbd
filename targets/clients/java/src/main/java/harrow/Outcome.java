package harrow;

import java.util.LinkedHashMap;
import java.util.Map;

/** How an operation ended. A reason is an exception or a string. */
public final class Outcome {
    private final String type;
    private final Object value;
    private final String error;
    private final Object node;

    private Outcome(String type, Object value, String error, Object node) {
        this.type = type;
        this.value = value;
        this.error = error;
        this.node = node;
    }

    /** The operation took effect, and has no result. */
    public static Outcome ok() {
        return ok(null);
    }

    /** The operation took effect. */
    public static Outcome ok(Object value) {
        return new Outcome("ok", value, null, null);
    }

    /** The operation did not take effect, and never will. */
    public static Outcome fail(Object reason) {
        return new Outcome("fail", null, oneLine(reason), null);
    }

    /** The operation did not take effect, as when nothing was sent. harrow may try it again, also on another node. */
    public static Outcome retry(Object reason) {
        return new Outcome("retry", null, oneLine(reason), null);
    }

    /** The operation may have taken effect, or may still do so. If in doubt, return this. */
    public static Outcome unknown(Object reason) {
        return new Outcome("info", null, oneLine(reason), null);
    }

    /** Adds the node that answered, by its id. */
    public Outcome answeredBy(int id) {
        return new Outcome(type, value, error, id);
    }

    /** Adds the node that answered, by its address. */
    public Outcome answeredBy(String address) {
        return new Outcome(type, value, error, address);
    }

    public boolean isOk() {
        return type.equals("ok");
    }

    Map<String, Object> toAnswer(Object id) {
        Map<String, Object> answer = new LinkedHashMap<>();
        answer.put("id", id);
        answer.put("type", type);
        if (value != null) answer.put("value", value);
        if (error != null) answer.put("error", error);
        if (node != null) answer.put("node", node);
        return answer;
    }

    private static String oneLine(Object reason) {
        return String.valueOf(reason).strip().replaceAll("\\s+", " ");
    }
}
