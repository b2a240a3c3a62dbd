package harrow;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The answer of a check. */
public final class Verdict {
    private final Map<String, Object> answer = new LinkedHashMap<>();

    private Verdict(String verdict) {
        answer.put("verdict", verdict);
    }

    public static Verdict valid() {
        return new Verdict("valid");
    }

    /**
     * The history shows a bug.
     *
     * @param cause a few words that are the same for each failure of this kind, such as "lost update"
     * @param message the details
     * @param operations the indexes of the operations that the report highlights
     */
    public static Verdict invalid(String cause, String message, List<Integer> operations) {
        Verdict verdict = new Verdict("invalid");
        verdict.answer.put("cause", cause);
        verdict.answer.put("message", message);
        verdict.answer.put("operations", List.copyOf(operations));
        return verdict;
    }

    /** The check cannot decide. */
    public static Verdict unknown(String message) {
        Verdict verdict = new Verdict("unknown");
        verdict.answer.put("message", message);
        return verdict;
    }

    Map<String, Object> toAnswer() {
        return answer;
    }
}
