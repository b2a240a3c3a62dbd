import harrow.Harrow;
import harrow.Operation;
import harrow.Verdict;
import java.io.IOException;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The check program. An audit is one snapshot of the journal and the balances. Its journal must have all transfers that
 * were acknowledged before it, and none that failed. Each balance must be the sum of the journal's transfers.
 */
public final class Books {
    static Object field(Object object, String name) {
        return ((Map<?, ?>)object).get(name);
    }

    static BigDecimal decimal(Object number) {
        return new BigDecimal(number.toString());
    }

    static Optional<Verdict> checkBalance(Operation audit, Object account, List<Operation> booked) {
        Object id = field(account, "account");
        BigDecimal sum = BigDecimal.ZERO;
        List<Integer> involved = new ArrayList<>(List.of(audit.index()));
        for (Operation t : booked) {
            BigDecimal amount = decimal(field(t.argument(), "amount"));
            boolean receives = id.equals(field(t.argument(), "to"));
            if (!receives && !id.equals(field(t.argument(), "from"))) continue;
            sum = sum.add(receives ? amount : amount.negate());
            involved.add(t.index());
        }

        BigDecimal balance = decimal(field(account, "balance"));
        if (sum.compareTo(balance) == 0) return Optional.empty();
        String message = "account " + id + " has " + balance + ", but its transfers add up to " + sum;
        return Optional.of(Verdict.invalid("lost update", message, involved));
    }

    static Optional<Verdict> checkAudit(Operation audit, List<Operation> transfers) {
        Set<?> journal = new HashSet<>((List<?>)field(audit.result(), "journal"));
        List<Operation> booked = new ArrayList<>();
        for (Operation t : transfers) {
            Object id = field(t.argument(), "id");
            List<Integer> both = List.of(t.index(), audit.index());
            if (journal.contains(id)) {
                booked.add(t);
                if (!t.status().equals("fail")) continue;
                return Optional.of(Verdict.invalid("failed transfer", "the journal has transfer " + id, both));
            } else if (t.status().equals("ok") && t.completed() < audit.invoked()) {
                return Optional.of(Verdict.invalid("lost transfer", "the journal lacks transfer " + id, both));
            }
        }
        List<?> accounts = (List<?>)field(audit.result(), "accounts");
        return accounts.stream().flatMap(account -> checkBalance(audit, account, booked).stream()).findFirst();
    }

    static Verdict judge(List<Operation> history) {
        List<Operation> transfers = history.stream().filter(op -> op.f().equals("transfer")).toList();
        List<Operation> audits =
            history.stream().filter(op -> op.f().equals("audit") && op.status().equals("ok")).toList();
        if (audits.isEmpty()) return Verdict.unknown("no audit succeeded");
        return audits.stream().flatMap(op -> checkAudit(op, transfers).stream()).findFirst().orElse(Verdict.valid());
    }

    public static void main(String[] args) throws IOException {
        Harrow.check(Books::judge);
    }
}
