import harrow.Handler;
import harrow.Harrow;
import harrow.Outcome;
import harrow.Request;
import java.io.IOException;
import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** The client program. Its argument "none" plants a bug: a transfer does not lock the balances that it reads. */
public final class Ledger {
    record Account(long account, BigDecimal balance) {}

    record Audit(List<Account> accounts, List<Object> journal) {}

    interface Work {
        Object perform(Connection db, Request request) throws SQLException;
    }

    private static final Map<Integer, Connection> IDLE = new ConcurrentHashMap<>(); // by client
    private static String locking;

    static List<Object[]> sql(Connection db, String text, Object... values) throws SQLException {
        List<Object[]> rows = new ArrayList<>();
        try (PreparedStatement statement = db.prepareStatement(text)) {
            for (int i = 0; i < values.length; i++) statement.setObject(i + 1, values[i]);
            if (!statement.execute()) return rows;
            ResultSet found = statement.getResultSet();
            while (found.next()) rows.add(new Object[] {found.getObject(1), found.getObject(2)});
        }
        return rows;
    }

    static Object setup(Connection db, Request request) throws SQLException {
        sql(db, "create table if not exists accounts as select generate_series(1, 4)::bigint id, 0::numeric balance");
        sql(db, "create table if not exists journal (id bigint primary key, amount numeric)");
        return null;
    }

    static Object transfer(Connection db, Request request) throws SQLException {
        Map<?, ?> t = (Map<?, ?>)request.value();
        BigDecimal amount = new BigDecimal(t.get("amount").toString());
        String both = "select id, balance from accounts where id in (?, ?) order by id";
        for (Object[] row : sql(db, both + locking, t.get("from"), t.get("to"))) {
            BigDecimal balance = ((BigDecimal)row[1]).add(row[0].equals(t.get("to")) ? amount : amount.negate());
            sql(db, "update accounts set balance = ? where id = ?", balance, row[0]);
        }
        sql(db, "insert into journal values (?, ?)", t.get("id"), amount);
        return null;
    }

    static Object audit(Connection db, Request request) throws SQLException {
        Audit audit = new Audit(new ArrayList<>(), new ArrayList<>());
        sql(db, "set transaction isolation level repeatable read");
        for (Object[] row : sql(db, "select * from accounts order by id")) {
            audit.accounts.add(new Account((Long)row[0], (BigDecimal)row[1]));
        }
        for (Object[] row : sql(db, "select * from journal order by id")) audit.journal.add(row[0]);
        return audit;
    }

    /** What an error means depends on how far the transaction has come. */
    static Handler inTransaction(Work work) {
        return request -> {
            Connection db = IDLE.remove(request.client());
            boolean commits = false;
            try {
                String url = "jdbc:postgresql://" + request.address() + "/postgres?user=ledger&sslmode=disable";
                if (db == null) db = DriverManager.getConnection(url);
                db.setAutoCommit(false);
                db.setNetworkTimeout(null, (int)(request.timeout().toMillis() * 0.8) + 1);
                Object result = work.perform(db, request);
                commits = true;
                db.commit();
                Connection spare = IDLE.put(request.client(), db);
                if (spare != null) spare.close();
                return Outcome.ok(result);
            } catch (SQLException e) {
                if (db == null) return Outcome.retry(e);
                db.close();
                return commits ? Outcome.unknown(e) : Outcome.fail(e);
            }
        };
    }

    public static void main(String[] args) throws IOException {
        locking = args[0].equals("none") ? "" : " for update";
        Harrow.serve(Map.of("ready", inTransaction((db, request) -> true), "setup", inTransaction(Ledger::setup),
                            "transfer", inTransaction(Ledger::transfer), "audit", inTransaction(Ledger::audit)));
    }
}
