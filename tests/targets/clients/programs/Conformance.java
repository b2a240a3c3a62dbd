import harrow.Handler;
import harrow.Harrow;
import harrow.Operation;
import harrow.Outcome;
import harrow.Verdict;
import java.io.IOException;
import java.math.BigInteger;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;

/** The functions that mock.py calls. */
public final class Conformance {
    private record Fields(String f, int[] node) {}

    static Verdict judge(List<Operation> history) {
        System.out.println("chatter");
        if (history.isEmpty()) return Verdict.valid();
        Operation first = history.get(0);
        Operation second = history.get(1);
        if (first.node() != 2 || first.invoked() <= 1 || second.completed() != null || !second.isFinal()) {
            return Verdict.unknown("wrong fields");
        }
        String message = first.f() + " " + first.argument() + " " + second.error();
        return Verdict.invalid("lost update", message, List.of(second.index()));
    }

    public static void main(String[] args) throws IOException {
        if (args.length > 0) {
            Harrow.check(Conformance::judge);
            return;
        }
        CountDownLatch released = new CountDownLatch(1);
        Map<String, Handler> handlers = new HashMap<>();
        handlers.put("fields", r -> {
            boolean hasTimeout = r.timeout().toMillis() == 1000500;
            return Outcome.ok(List.of(r.f(), r.key(), r.node(), r.address(), r.client(), hasTimeout));
        });
        handlers.put("record", r -> Outcome.ok(new Fields(r.f(), new int[] {r.node()})));
        handlers.put("ok", r -> Outcome.ok().answeredBy(1));
        handlers.put("fail", r -> Outcome.fail("mismatch").answeredBy("10.0.0.1"));
        handlers.put("retry", r -> Outcome.retry("refused"));
        handlers.put("unknown", r -> Outcome.unknown("lost"));
        handlers.put("throw", r -> { throw new IOException("first\nsecond"); });
        handlers.put("nothing", r -> null);
        handlers.put("nan", r -> Outcome.ok(Double.NaN));
        handlers.put("chatter", r -> {
            System.out.println("chatter on standard output");
            return Outcome.ok();
        });
        handlers.put("echo", r -> Outcome.ok(r.value()));
        handlers.put("increment", r -> Outcome.ok(((BigInteger)r.value()).add(BigInteger.ONE)));
        handlers.put("wait", r -> {
            released.await();
            return Outcome.ok(r.value());
        });
        handlers.put("release", r -> {
            released.countDown();
            return Outcome.ok();
        });
        handlers.put("hang", r -> {
            new CountDownLatch(1).await();
            return Outcome.ok();
        });
        Harrow.serve(handlers);
    }
}
