package harrow;

import java.time.Duration;

/**
 * Asks for one operation.
 *
 * @param f the name of the operation
 * @param key its key
 * @param value its argument: [expected, new] for cas, the steps for txn. {@link Harrow} lists the types
 * @param node the node to ask
 * @param address of that node
 * @param timeout the time that is left; give your driver a little less
 * @param client from 1, or 0 for a call of harrow itself, such as "ready"
 */
public record Request(String f, String key, Object value, int node, String address, Duration timeout, int client) {}
