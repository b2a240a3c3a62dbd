import static org.junit.Assert.*;

import java.net.ConnectException;
import org.junit.Test;

public class ShopTest {
    static int totals, flakes;

    @Test public void passes() {}

    @Test public void total() throws Exception {
        if (totals++ == 0) throw new ConnectException("Connection refused");
        assertEquals(500, 1000);
    }

    @Test public void flaky() {
        if (flakes++ == 0) fail("charged twice");
    }

    @Test public void bareWithTimeout() { assertTrue(false); }

    @Test public void colours() { fail("\u001b[31mcharged twice\u001b[0m"); }
}
