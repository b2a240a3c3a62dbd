import java.io.BufferedInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/** A stand-in for your server. A connection carries one line: "KEY" reads, "KEY NEW" writes, "KEY OLD NEW" compares. */
public final class Server {
    private static final Map<String, String> VALUES = new HashMap<>();
    private static FileOutputStream log;

    static synchronized String perform(String[] words) {
        String value = VALUES.getOrDefault(words[0], "null");
        if (words.length == 1) return value;
        if (words.length == 3 && !words[1].equals(value)) return "mismatch";
        value = words[words.length - 1];
        try {
            log.write(String.join(" ", "\n".concat(words[0]), value, "end").getBytes());
            log.getFD().sync();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        VALUES.put(words[0], value);
        return value;
    }

    static void answer(Socket socket) {
        try (socket) {
            StringBuilder line = new StringBuilder();
            var input = new BufferedInputStream(socket.getInputStream());
            for (int c = input.read(); c != '\n'; c = input.read()) {
                if (c < 0) return;
                line.append((char)c);
            }
            socket.getOutputStream().write(perform(line.toString().split(" ")).concat("\n").getBytes());
        } catch (IOException e) {
            e.printStackTrace();
        }
    }

    public static void main(String[] args) throws IOException {
        log = new FileOutputStream("log", true);
        for (String line : Files.readAllLines(Path.of("log"))) {
            String[] words = line.split(" ");
            if (words.length == 3 && words[2].equals("end")) VALUES.put(words[0], words[1]); // a crash may cut a record
        }
        try (ServerSocket listener = new ServerSocket(7000, 128, InetAddress.getByName(args[0]))) {
            while (true) {
                Socket socket = listener.accept();
                new Thread(() -> answer(socket)).start();
            }
        }
    }
}
