import static java.nio.charset.StandardCharsets.UTF_8;

import harrow.Harrow;
import harrow.Json;
import harrow.Outcome;
import harrow.Request;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.List;
import java.util.Map;

/** The client program: one method for each operation. Replace call() with your system's driver. */
public final class Client {
    static Outcome call(Request request, Object... values) {
        StringBuilder line = new StringBuilder(Json.stringify(request.key())); // JSON text has no tab or newline
        for (Object value : values) line.append('\t').append(Json.stringify(value));
        int timeoutMillis = (int)(request.timeout().toMillis() * 0.4) + 1;
        boolean connected = false;
        try (Socket socket = new Socket()) {
            socket.connect(new InetSocketAddress(request.address(), 7000), timeoutMillis);
            connected = true;
            socket.setSoTimeout(timeoutMillis);
            socket.getOutputStream().write(line.append('\n').toString().getBytes(UTF_8));
            String answer = new String(socket.getInputStream().readAllBytes(), UTF_8);
            if (!answer.endsWith("\n")) return Outcome.unknown("connection closed");
            if (answer.equals("mismatch\n")) return Outcome.fail("mismatch");
            return Outcome.ok(Json.parse(answer));
        } catch (IOException e) {
            return connected ? Outcome.unknown(e) : Outcome.retry(e); // retry only if nothing was sent
        }
    }

    static Outcome read(Request request) {
        return call(request);
    }

    static Outcome write(Request request) {
        return call(request, request.value());
    }

    static Outcome cas(Request request) {
        List<?> pair = (List<?>)request.value(); // the expected value and the new one
        return call(request, pair.get(0), pair.get(1));
    }

    static Outcome ready(Request request) {
        return Outcome.ok(call(request).isOk());
    }

    public static void main(String[] args) throws IOException {
        Harrow.serve(Map.of("read", Client::read, "write", Client::write, "cas", Client::cas, "ready", Client::ready));
    }
}
