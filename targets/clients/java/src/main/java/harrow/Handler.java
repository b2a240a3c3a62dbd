package harrow;

/** Performs one operation. Several threads call it at once. An exception is an unknown outcome. */
@FunctionalInterface
public interface Handler {
    Outcome handle(Request request) throws Exception;
}
