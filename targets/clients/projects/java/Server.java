import static java.nio.charset.StandardCharsets.ISO_8859_1; // one char for each byte

import java.io.BufferedInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.HashMap;
import java.util.Map;
import java.util.zip.CRC32;

/**
 * A stand-in for your server. A connection carries one line of JSON values, with tabs between them:
 * KEY reads, KEY NEW writes, and KEY OLD NEW compares first.
 */
public final class Server {
    private static final Map<String, String> VALUES = new HashMap<>();
    private static FileOutputStream log;

    /** After a failed write or sync, nobody knows what the disk has. The next start finds out. */
    static void stop(IOException e) {
        System.err.println("stopping: ".concat(e.getMessage()));
        System.exit(1);
    }

    static String record(String key, String value) {
        var checksum = new CRC32();
        checksum.update(key.concat(value).getBytes(ISO_8859_1));
        return String.join("\t", key, value, Long.toString(checksum.getValue()));
    }

    static void append(String key, String value) throws IOException {
        log.write(record(key, value).concat("\n").getBytes(ISO_8859_1));
    }

    /** Reads the log, and writes it again, since what can be read after a crash may not be on the disk yet. */
    static void recover() throws IOException {
        new FileOutputStream("log", true).close(); // creates it at the first start
        for (String line : Files.readAllLines(Path.of("log"), ISO_8859_1)) {
            String[] fields = line.split("\t");
            boolean isWhole = fields.length == 3 && line.equals(record(fields[0], fields[1]));
            if (isWhole) VALUES.put(fields[0], fields[1]); // a crash may tear the last record
        }
        log = new FileOutputStream("log.new");
        for (var entry : VALUES.entrySet()) append(entry.getKey(), entry.getValue());
        log.getFD().sync();
        Files.move(Path.of("log.new"), Path.of("log"), StandardCopyOption.ATOMIC_MOVE);
        try (var directory = FileChannel.open(Path.of("."))) {
            directory.force(true); // a file's name is durable only after a sync of its directory
        }
    }

    static synchronized String perform(String[] fields) {
        String value = VALUES.getOrDefault(fields[0], "null");
        if (fields.length == 1) return value;
        if (fields.length == 3 && !fields[1].equals(value)) return "mismatch";
        value = fields[fields.length - 1];
        try {
            append(fields[0], value);
            log.getFD().sync();
        } catch (IOException e) {
            stop(e);
        }
        VALUES.put(fields[0], value);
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
            socket.getOutputStream().write(perform(line.toString().split("\t")).concat("\n").getBytes(ISO_8859_1));
        } catch (IOException ignored) {
            // The client is gone.
        }
    }

    public static void main(String[] args) throws IOException {
        try {
            recover();
        } catch (IOException e) {
            stop(e);
        }
        try (ServerSocket listener = new ServerSocket(7000, 128, InetAddress.getByName(args[0]))) {
            while (true) {
                Socket socket = listener.accept();
                new Thread(() -> answer(socket)).start();
            }
        }
    }
}
