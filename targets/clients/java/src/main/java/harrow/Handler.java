package harrow;

/**
 * Performs one operation. Several threads call it at once. An exception is an unknown outcome. A failed assertion or a
 * runtime error, such as a NullPointerException, also fails the run.
 */
@FunctionalInterface
public interface Handler {
    Outcome handle(Request request) throws Exception;
}
