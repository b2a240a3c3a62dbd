package harrow;

/** An operation of a history. {@code harrow help HistoryOp} describes the fields. Times are in seconds. */
public record
    Operation(int index, int process, Integer node, String f, String key, Object argument, Object result, String status,
              String error, Double intended, double invoked, Double completed, boolean isFinal) {}
