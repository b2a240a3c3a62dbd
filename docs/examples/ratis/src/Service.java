import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.File;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.protocol.SnapshotManagementRequest;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.protocol.exceptions.LeaderNotReadyException;
import org.apache.ratis.protocol.exceptions.LeaderSteppingDownException;
import org.apache.ratis.protocol.exceptions.ReconfigurationInProgressException;
import org.apache.ratis.protocol.exceptions.SetConfigurationException;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.server.storage.RaftStorageMetadata;
import org.apache.ratis.statemachine.SnapshotInfo;

/** A node: a Ratis server, and the HTTP requests that lib.raft_service sends to it. */
public final class Service {
    record Answer(int status, String body) {}

    private static final RaftGroupId GROUP = RaftGroupId.valueOf(new UUID(0, 1));
    private static final int HTTP_PORT = 8080, PEER_PORT = 7000;
    private static final long ADMIN_TIMEOUT_MS = 3000;
    private static final Answer NOT_LEADER = new Answer(503, "not the leader");

    private final Store store = new Store();
    private final ClientId client = ClientId.randomId(); // new at each start, or Ratis would take a call for a retry
    private final AtomicLong calls = new AtomicLong();
    private final AtomicLong unanswered = new AtomicLong();
    private final boolean readsLocally;
    private final RaftServer server;
    private final RaftServer.Division division;

    Service(Map<String, String> env) throws IOException {
        readsLocally = env.get("READS").equals("local");
        List<RaftPeer> peers = new ArrayList<>();
        Store.decode(env.get("PEERS").replace(',', '&')).forEach((id, address) -> peers.add(peer(id, address)));
        server = RaftServer.newBuilder()
                     .setServerId(RaftPeerId.valueOf(env.get("ID")))
                     .setGroup(RaftGroup.valueOf(GROUP, peers))
                     .setStateMachine(store)
                     .setProperties(properties(env))
                     .setOption(RaftStorage.StartupOption.RECOVER)
                     .build();
        server.start();
        division = server.getDivision(GROUP);
    }

    private RaftProperties properties(Map<String, String> env) {
        RaftProperties p = new RaftProperties();
        p.set("raft.grpc.server.host", env.get("ADDRESS"));
        p.setInt("raft.grpc.server.port", PEER_PORT);
        p.set("raft.server.storage.dir", new File("raft").getAbsolutePath());
        p.set("raft.server.rpc.timeout.min", env.get("ELECTION_MS") + "ms");
        p.set("raft.server.rpc.timeout.max", 2 * Long.parseLong(env.get("ELECTION_MS")) + "ms");
        p.set("raft.server.read.option", "LINEARIZABLE"); // by default, a deposed leader may still answer reads

        p.set("raft.server.snapshot.auto.trigger.enabled", "true");
        p.set("raft.server.snapshot.auto.trigger.threshold", env.get("SNAPSHOTS"));
        p.set("raft.server.snapshot.retention.file.num", "2");
        p.set("raft.server.log.purge.upto.snapshot.index", "true");
        p.set("raft.server.log.purge.gap", "1");
        p.set("raft.server.log.purge.preservation.log.num", env.get("KEPT_ENTRIES"));
        p.set("raft.server.log.appender.snapshot.chunk.size.max", env.get("SNAPSHOT_CHUNK"));
        p.set("raft.server.log.queue.element-limit", env.get("LOG_QUEUE"));

        // Ratis purges only whole segments, so a short run needs small ones.
        p.set("raft.server.log.segment.size.max", env.get("SEGMENT_SIZE"));
        p.set("raft.server.log.preallocated.size", env.get("SEGMENT_SIZE"));
        p.set("raft.server.log.appender.buffer.byte-limit", "64KB");
        p.set("raft.server.log.write.buffer.size", "128KB");
        return p;
    }

    private RaftPeer peer(String id, String address) {
        return RaftPeer.newBuilder().setId(id).setAddress(address + ":" + PEER_PORT).build();
    }

    private static Answer answerTo(RaftClientReply reply) throws IOException {
        if (reply.getException() != null) throw reply.getException();
        if (!reply.isSuccess()) return new Answer(500, "no success");
        return new Answer(200, reply.getMessage() == null ? "" : reply.getMessage().getContent().toStringUtf8());
    }

    private Answer submit(RaftClientRequest.Type type, String message) throws IOException {
        RaftClientRequest request = RaftClientRequest.newBuilder()
                                        .setClientId(client)
                                        .setServerId(server.getId())
                                        .setGroupId(GROUP)
                                        .setCallId(calls.incrementAndGet())
                                        .setType(type)
                                        .setMessage(Message.valueOf(message))
                                        .build();
        unanswered.incrementAndGet();
        try {
            return answerTo(server.submitClientRequest(request));
        } finally {
            unanswered.decrementAndGet();
        }
    }

    private Answer read(String key) throws IOException {
        return readsLocally ? new Answer(200, store.get(key)) : submit(RaftClientRequest.readRequestType(), key);
    }

    private Answer write(Map<String, String> command, String value) throws IOException {
        if (!division.getInfo().isLeader()) return NOT_LEADER;
        command.put("value", value);
        Answer answer = submit(RaftClientRequest.writeRequestType(), Store.encode(command));
        return answer.body.equals(Store.MISMATCH) ? new Answer(412, answer.body) : answer;
    }

    /** Gives a peer a role, or removes it if the role is null. Ratis calls a learner a listener. */
    private Answer assign(String id, String address, RaftPeerRole role) throws IOException {
        if (!division.getInfo().isLeader()) return NOT_LEADER;
        RaftConfiguration now = division.getRaftConf();
        List<RaftPeer> voters = new ArrayList<>(now.getCurrentPeers(RaftPeerRole.FOLLOWER));
        List<RaftPeer> learners = new ArrayList<>(now.getCurrentPeers(RaftPeerRole.LISTENER));
        var change = SetConfigurationRequest.Arguments.newBuilder()
                         .setMode(SetConfigurationRequest.Mode.COMPARE_AND_SET)
                         .setServersInCurrentConf(List.copyOf(voters))
                         .setListenersInCurrentConf(List.copyOf(learners));

        voters.removeIf(peer -> peer.getId().toString().equals(id));
        learners.removeIf(peer -> peer.getId().toString().equals(id));
        if (role != null) (role == RaftPeerRole.LISTENER ? learners : voters).add(peer(id, address));
        change.setServersInNewConf(voters).setListenersInNewConf(learners);
        return answerTo(server.setConfiguration(
            new SetConfigurationRequest(client, server.getId(), GROUP, calls.incrementAndGet(), change.build())));
    }

    private static List<RaftPeerId> ids(Collection<RaftPeer> peers) {
        return peers.stream().map(RaftPeer::getId).toList();
    }

    /** The initial configuration has no index, but the first entry of the log repeats it. */
    private static String describe(RaftConfiguration members) {
        return "{\"index\": " + Math.max(members.getLogEntryIndex(), 0) +
            ", \"voters\": " + ids(members.getCurrentPeers(RaftPeerRole.FOLLOWER)) +
            ", \"old_voters\": " + ids(members.getPreviousPeers(RaftPeerRole.FOLLOWER)) +
            ", \"learners\": " + ids(members.getCurrentPeers(RaftPeerRole.LISTENER)) + "}";
    }

    private Answer status() throws IOException {
        DivisionInfo info = division.getInfo();
        if (!info.isAlive()) return new Answer(503, "the server has closed");
        RaftLog log = division.getRaftLog();
        log.getNextIndex(); // waits for a busy log here, because waiting under the lock below would block Ratis
        StringBuilder json = new StringBuilder("{").append(store.status());
        json.append(", \"snapshots_installed\": " + store.snapshotsInstalled + ", \"unanswered\": " + unanswered);
        synchronized (division) { // Ratis holds this lock while it changes the role and the term
            String role = info.isLeader() ? "leader" : info.isCandidate() ? "candidate" : "follower";
            json.append(", \"role\": \"" + role + "\", \"term\": " + info.getCurrentTerm());
            json.append(", \"leader\": " + Objects.toString(info.getLeaderId(), "0"));
            json.append(", \"members\": " + describe(division.getRaftConf()));
            RaftStorageMetadata stored = division.getRaftStorage().getMetadataFile().getMetadata();
            String vote = ", \"vote\": \"" + stored.getVotedFor() + "\"";
            json.append(", \"durable\": {\"term\": " + stored.getTerm() + vote + "}");
            if (stored.getTerm() == info.getCurrentTerm()) json.append(vote);

            long commit = log.getLastCommittedIndex();
            TermIndex committed = log.getTermIndex(commit);
            json.append(", \"commit\": " + commit);
            json.append(", \"commit_term\": " + (committed == null ? 0 : committed.getTerm()));
            TermIndex last = Objects.requireNonNullElse(log.getLastEntryTermIndex(), TermIndex.INITIAL_VALUE);
            SnapshotInfo snapshot = store.getLatestSnapshot();
            if (snapshot != null && snapshot.getIndex() > last.getIndex()) last = snapshot.getTermIndex();
            // Ratis purges the log for the leader's snapshot before the store loads it. Until then, the end is unknown.
            if (last.getIndex() >= log.getSnapshotIndex())
                json.append(", \"last\": " + last.getIndex() + ", \"last_term\": " + last.getTerm());
        }
        return new Answer(200, json + "}");
    }

    private Answer route(String request, Map<String, String> query, String body) throws IOException {
        return switch (request) {
            case "GET /key" -> read(query.get("name"));
            case "PUT /key" -> write(query, body);
            case "GET /status" -> status();
            case "GET /members" -> new Answer(store.members().isEmpty() ? 503 : 200, store.members());
            case "POST /join" ->
                assign(query.get("id"), query.get("address"),
                       query.containsKey("learner") ? RaftPeerRole.LISTENER : RaftPeerRole.FOLLOWER);
            case "POST /remove" -> assign(query.get("id"), null, null);
            case "POST /transfer" ->
                answerTo(server.transferLeadership(new TransferLeadershipRequest(
                    client, server.getId(), GROUP, calls.incrementAndGet(), RaftPeerId.valueOf(query.get("id")), 0)));
            case "POST /snapshot" ->
                answerTo(server.snapshotManagement(SnapshotManagementRequest.newCreate(
                    client, server.getId(), GROUP, calls.incrementAndGet(), ADMIN_TIMEOUT_MS, 1)));
            default -> new Answer(404, "no such request");
        };
    }

    private void handle(HttpExchange exchange) throws IOException {
        String request = exchange.getRequestMethod() + " " + exchange.getRequestURI().getPath();
        Map<String, String> query = Store.decode(Objects.toString(exchange.getRequestURI().getRawQuery(), ""));
        Answer answer;
        try {
            answer = route(request, query, new String(exchange.getRequestBody().readAllBytes(), UTF_8));
        } catch (LeaderNotReadyException | LeaderSteppingDownException | ReconfigurationInProgressException |
                 SetConfigurationException e) {
            answer = new Answer(503, e.getClass().getSimpleName());
        } catch (IOException e) { // even NotLeaderException: a deposed leader gives it for entries that may commit
            answer = new Answer(500, e.getClass().getSimpleName());
        } catch (RuntimeException e) {
            e.printStackTrace();
            answer = new Answer(500, e.getClass().getSimpleName());
        }
        byte[] body = answer.body.getBytes(UTF_8);
        exchange.sendResponseHeaders(answer.status, body.length == 0 ? -1 : body.length);
        exchange.getResponseBody().write(body);
        exchange.close();
    }

    /**
     * Waits until Ratis closes, or throws if its log fails. A removed node exits with status 0. It learns of its
     * removal from its log or when it asks for votes, so any candidate that closes counts as removed. Any other node
     * has met an error, and fails an assertion, which harrow excuses only after bad data or an I/O error.
     */
    private void exitWhenRatisStops() {
        store.stopped.join();
        RaftPeer member = division.getRaftConf().getPeer(server.getId(), RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER);
        if (member == null || division.getInfo().isCandidate()) Runtime.getRuntime().halt(0);
        throw new AssertionError("Ratis has closed the server");
    }

    public static void main(String[] args) {
        try {
            Service service = new Service(System.getenv());
            HttpServer http = HttpServer.create(new InetSocketAddress(System.getenv("ADDRESS"), HTTP_PORT), 128);
            http.setExecutor(Executors.newCachedThreadPool());
            http.createContext("/", service::handle);
            http.start();
            service.exitWhenRatisStops();
        } catch (Exception | AssertionError e) { // the threads of Ratis would keep the process alive
            Thread.currentThread().getThreadGroup().uncaughtException(Thread.currentThread(), e);
            Runtime.getRuntime().halt(1);
        }
    }
}
