import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.file.Files;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.util.AtomicFileOutputStream;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.MD5FileUtil;

/**
 * The state machine: a map, and the committed members. A command has the fields name, value and perhaps old. A snapshot
 * has one line for the members and one for the map. Commands and the map are encoded like the query of a URL.
 */
final class Store extends BaseStateMachine {
    static final String MISMATCH = "mismatch";

    final CompletableFuture<Void> stopped = new CompletableFuture<>();
    final AtomicLong snapshotsInstalled = new AtomicLong();
    private final SimpleStateMachineStorage snapshots = new SimpleStateMachineStorage();
    private Map<String, String> values = new HashMap<>();
    private String members = ""; // the answer to GET /members
    private DivisionInfo info;

    static String encode(Map<String, String> fields) {
        StringJoiner text = new StringJoiner("&");
        fields.forEach((k, v) -> text.add(URLEncoder.encode(k, UTF_8) + "=" + URLEncoder.encode(v, UTF_8)));
        return text.toString();
    }

    static Map<String, String> decode(String text) {
        Map<String, String> fields = new HashMap<>();
        for (String field : text.split("&")) {
            String[] pair = field.split("=", 2);
            if (pair.length == 2) fields.put(URLDecoder.decode(pair[0], UTF_8), URLDecoder.decode(pair[1], UTF_8));
        }
        return fields;
    }

    synchronized String get(String key) {
        return values.getOrDefault(key, "");
    }

    synchronized String members() {
        return members;
    }

    /** Returns the fields of GET /status that must come from one instant. */
    synchronized String status() {
        TermIndex applied = getLastAppliedTermIndex();
        return "\"applied\": " + applied.getIndex() + ", \"applied_term\": " + applied.getTerm() + ", \"hash\": \"" +
            values.hashCode() + "\"";
    }

    /** Shows harrow a state that may be gone before its next GET /status. Hold the lock that protects the fields. */
    private static void logState(String fields) {
        System.out.println("{\"harrow_state\": {" + fields + "}}");
    }

    /** Ratis holds the lock of the role and the term. */
    @Override
    public void notifyLeaderChanged(RaftGroupMemberId self, RaftPeerId leader) {
        String role = info.isLeader() ? "leader" : "follower";
        logState("\"role\": \"" + role + "\", \"term\": " + info.getCurrentTerm());
    }

    /** Ratis calls this for the entries that are not commands. */
    @Override
    public synchronized void notifyTermIndexUpdated(long term, long index) {
        updateLastAppliedTermIndex(term, index);
        logState(status());
    }

    @Override
    public CompletableFuture<Message> query(Message key) {
        return CompletableFuture.completedFuture(Message.valueOf(get(key.getContent().toStringUtf8())));
    }

    @Override
    public synchronized CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        Map<String, String> command = decode(entry.getStateMachineLogEntry().getLogData().toStringUtf8());
        boolean matches = !command.containsKey("old") || command.get("old").equals(get(command.get("name")));
        if (matches) values.put(command.get("name"), command.get("value"));
        notifyTermIndexUpdated(entry.getTerm(), entry.getIndex());
        return CompletableFuture.completedFuture(Message.valueOf(matches ? "" : MISMATCH));
    }

    @Override
    public synchronized void notifyConfigurationChanged(long term, long index, RaftConfigurationProto configuration) {
        if (configuration.getOldPeersCount() > 0) return; // a joint configuration: the change is not complete
        StringJoiner list = new StringJoiner(", ");
        for (RaftPeerProto peer : configuration.getPeersList()) list.add(describe(peer, false));
        for (RaftPeerProto peer : configuration.getListenersList()) list.add(describe(peer, true));
        members = "{\"members\": [" + list + "], \"index\": " + index + "}";
    }

    private static String describe(RaftPeerProto peer, boolean learner) {
        return "{\"id\": " + peer.getId().toStringUtf8() + ", \"address\": \"" + peer.getAddress().split(":")[0] +
            "\", \"learner\": " + learner + "}";
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return snapshots;
    }

    /** Ratis calls this in the thread that applies entries, so the state cannot change meanwhile. */
    @Override
    public long takeSnapshot() throws IOException {
        TermIndex applied = getLastAppliedTermIndex();
        if (applied.getIndex() < 0) return applied.getIndex();
        File file = snapshots.getSnapshotFile(applied.getTerm(), applied.getIndex());
        try (OutputStream out = new AtomicFileOutputStream(file)) {
            out.write((members + "\n" + encode(values) + "\n").getBytes(UTF_8));
        }
        FileInfo info = new FileInfo(file.toPath(), MD5FileUtil.computeAndSaveMd5ForFile(file));
        snapshots.updateLatestSnapshot(new SingleFileSnapshotInfo(info, applied));
        return applied.getIndex();
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
        super.initialize(server, group, storage);
        info = server.getDivision(group).getInfo();
        snapshots.init(storage);
        getLifeCycle().startAndTransition(() -> restore(snapshots.getLatestSnapshot()), IOException.class);
    }

    /** Ratis pauses the state machine before it installs the leader's snapshot, and then reinitializes it. */
    @Override
    public void pause() {
        getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING);
        getLifeCycle().compareAndTransition(LifeCycle.State.PAUSING, LifeCycle.State.PAUSED);
    }

    @Override
    public void reinitialize() throws IOException {
        getLifeCycle().startAndTransition(() -> restore(snapshots.loadLatestSnapshot()), IOException.class);
        snapshotsInstalled.incrementAndGet();
    }

    @Override
    public void close() {
        stopped.complete(null);
    }

    /** After one failed write, Ratis fails all later ones. */
    @Override
    public void notifyLogFailed(Throwable cause, LogEntryProto entry) {
        stopped.completeExceptionally(cause);
    }

    private synchronized void restore(SingleFileSnapshotInfo snapshot) throws IOException {
        if (snapshot == null) return;
        File file = snapshot.getFile().getPath().toFile();
        if (snapshot.hasMd5()) MD5FileUtil.verifySavedMD5(file, MD5FileUtil.computeMd5ForFile(file));
        List<String> lines = Files.readAllLines(file.toPath());
        members = lines.get(0);
        values = decode(lines.get(1));
        setLastAppliedTermIndex(snapshot.getTermIndex());
        logState(status());
    }
}
