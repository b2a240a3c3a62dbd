import java.io.File;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.Proxy;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Runs two nodes on the loopback interface for a moment, so that the JVM can archive the classes that they load. */
final class Rehearsal {
    private static final int ROUNDS = 20;

    private static void send(String method, String url) throws IOException {
        HttpURLConnection connection = (HttpURLConnection)URI.create(url).toURL().openConnection(Proxy.NO_PROXY);
        connection.setRequestMethod(method);
        connection.getResponseCode();
        connection.disconnect();
    }

    static void run(File parent) throws IOException, InterruptedException {
        int peerPort;
        try (ServerSocket unused = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            peerPort = unused.getLocalPort();
        }
        List<String> urls = new ArrayList<>();
        for (String id : List.of("1", "2")) {
            String address = "127.0.0." + id;
            Map<String, String> env = Map.of("ID", id, "ADDRESS", address, "PEERS", "1=127.0.0.1,2=127.0.0.2",
                                             "ELECTION_MS", "500", "READS", "barrier", "SNAPSHOTS", "5");
            File directory = Files.createTempDirectory(parent.toPath(), "rehearsal").toFile();
            urls.add("http://" + address + ":" + new Service(env, directory, peerPort).listen(address, 0));
        }

        for (int round = 0; round < ROUNDS; round++) {
            Thread.sleep(200);
            for (String url : urls) {
                send("PUT", url + "/key?name=k");
                for (String path : List.of("/key?name=k", "/status", "/members")) send("GET", url + path);
            }
        }
        System.exit(0);
    }
}
