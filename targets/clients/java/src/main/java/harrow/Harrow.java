package harrow;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Function;

/**
 * Client programs and check programs for harrow.
 *
 * <p>A value is null, a Boolean, a String, a List, a Map or a number. An integer arrives as a Long, or as a BigInteger
 * if it is too large for that, and any other number as a BigDecimal. A result may also hold other kinds of Number,
 * other collections, arrays and records.
 */
public final class Harrow {
    private Harrow() {
    }

    /** Calls the handler for each request, concurrently in threads. Ends the program when the run is over. */
    public static void serve(Map<String, Handler> handlers) throws IOException {
        OutputStream channel = new FileOutputStream(FileDescriptor.in); // a socket for both requests and answers
        try {
            channel.write(Json.encode(Map.of("type", "ready")));
        } catch (IOException e) {
            throw new IOException(
                "harrow must start this program, from a target file whose `client` returns shared = true", e);
        }

        ExecutorService threads = Executors.newCachedThreadPool();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            Map<?, ?> fields = (Map<?, ?>)Json.decode(line);
            threads.execute(() -> send(channel, answer(handlers, fields)));
        }
        System.exit(0); // a driver's threads would keep the program alive
    }

    /** Passes the history to the judge, and gives its verdict to harrow. What it prints goes to standard error. */
    public static void check(Function<List<Operation>, Verdict> judge) throws IOException {
        List<Operation> history = new ArrayList<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            history.add(operation((Map<?, ?>)Json.decode(line)));
        }

        PrintStream stdout = System.out;
        System.setOut(System.err);
        try {
            stdout.write(Json.encode(judge.apply(history).toAnswer()));
            stdout.flush();
        } finally {
            System.setOut(stdout);
        }
    }

    private static void send(OutputStream channel, byte[] line) {
        synchronized (channel) {
            try {
                channel.write(line);
            } catch (IOException e) {
                System.exit(0); // harrow is gone, so the run is over
            }
        }
    }

    private static byte[] answer(Map<String, Handler> handlers, Map<?, ?> fields) {
        Object id = fields.get("id");
        String f = (String)fields.get("f");
        Handler handler = handlers.get(f);
        if (handler == null) {
            return encode(id, Outcome.fail("no function for '" + f + "'"), Map.of("unsupported", true));
        }
        try {
            Outcome outcome = handler.handle(request(fields));
            if (outcome == null) throw new IllegalStateException("the function for '" + f + "' returned null");
            return Json.encode(outcome.toAnswer(id));
        } catch (Throwable e) { // also an Error, because each request needs an answer
            StringWriter stack = new StringWriter();
            e.printStackTrace(new PrintWriter(stack));
            System.err.print(stack);
            return encode(id, Outcome.unknown(e), Map.of("exception", true, "stack", stack.toString()));
        }
    }

    private static byte[] encode(Object id, Outcome outcome, Map<String, Object> more) {
        Map<String, Object> answer = outcome.toAnswer(id);
        answer.putAll(more);
        return Json.encode(answer);
    }

    private static Request request(Map<?, ?> fields) {
        Duration timeout = Duration.ofNanos(Math.round(seconds(fields.get("timeout")) * 1e9));
        return new Request((String)fields.get("f"), (String)fields.get("key"), fields.get("value"),
                           integer(fields.get("node")), (String)fields.get("address"), timeout,
                           integer(fields.get("client")));
    }

    private static Operation operation(Map<?, ?> fields) {
        return new Operation(integer(fields.get("index")), integer(fields.get("process")), integer(fields.get("node")),
                             (String)fields.get("f"), (String)fields.get("key"), fields.get("argument"),
                             fields.get("result"), (String)fields.get("status"), (String)fields.get("error"),
                             seconds(fields.get("intended")), seconds(fields.get("invoked")),
                             seconds(fields.get("completed")), Boolean.TRUE.equals(fields.get("final")));
    }

    private static Integer integer(Object number) {
        return number == null ? null : ((Number)number).intValue();
    }

    private static Double seconds(Object number) {
        return number == null ? null : ((Number)number).doubleValue();
    }
}
