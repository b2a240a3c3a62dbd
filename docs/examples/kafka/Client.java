import harrow.Harrow;
import harrow.Outcome;
import harrow.Request;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;

/** The client program. Its arguments are the brokers and `acks`. Each log is a topic with one partition. */
public final class Client {
    private static final int PATIENCE_MS = 2000; // the limit of each call of the driver

    private final String brokers;
    private final Admin admin;
    private final KafkaProducer<Long, Long> shared;
    private final Map<Integer, Session> sessions = new ConcurrentHashMap<>(); // by client

    Client(String brokers, String acks) {
        this.brokers = brokers;
        admin = Admin.create(config(Map.of("default.api.timeout.ms", PATIENCE_MS)));
        // Idempotence needs acks=all. Without idempotence, a retry could append a message twice.
        shared = producer(acks.equals("all") ? Map.of("enable.idempotence", true)
                                             : Map.of("enable.idempotence", false, "acks", acks, "retries", 0));
    }

    Map<String, Object> config(Map<String, Object> more) {
        Map<String, Object> config = new HashMap<>(more);
        config.putAll(Map.of("bootstrap.servers", brokers, "request.timeout.ms", 1000, "metadata.max.age.ms", 2000,
                             "socket.connection.setup.timeout.ms", 500, "socket.connection.setup.timeout.max.ms", 1000,
                             "reconnect.backoff.max.ms", 500, "enable.metrics.push", false, "metric.reporters", ""));
        return config;
    }

    KafkaProducer<Long, Long> producer(Map<String, Object> more) {
        Map<String, Object> config = config(more);
        config.putAll(Map.of("linger.ms", 0, "max.block.ms", PATIENCE_MS, "delivery.timeout.ms", PATIENCE_MS));
        return new KafkaProducer<>(config, new LongSerializer(), new LongSerializer());
    }

    /** Performs the steps ["send", log, value], and returns them with their offsets. */
    static List<List<?>> append(KafkaProducer<Long, Long> producer, List<?> steps)
        throws ExecutionException, InterruptedException {
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        for (Object step : steps) {
            List<?> parts = (List<?>)step;
            sent.add(producer.send(new ProducerRecord<>((String)parts.get(1), 0, null, (Long)parts.get(2))));
        }

        List<List<?>> results = new ArrayList<>();
        for (int i = 0; i < sent.size(); i++) {
            RecordMetadata stored = sent.get(i).get();
            results.add(List.of("send", stored.topic(), List.of(stored.offset(), ((List<?>)steps.get(i)).get(2))));
        }
        return results;
    }

    /** The driver ignores the node of a request. It sends each message to the leader of the partition. */
    static Outcome acknowledged(KafkaProducer<Long, Long> producer, List<List<?>> results) {
        var leader = producer.partitionsFor((String)results.get(0).get(1)).get(0).leader();
        return leader == null || leader.isEmpty() ? Outcome.ok(results) : Outcome.ok(results).answeredBy(leader.id());
    }

    Outcome send(Request request) throws InterruptedException {
        try {
            return acknowledged(shared, append(shared, (List<?>)request.value()));
        } catch (ExecutionException | KafkaException e) {
            return Outcome.unknown(reason(e));
        }
    }

    /** What one client owns. A request can arrive while the one before it, which has timed out, is still running. */
    final class Session {
        private final Map<String, KafkaConsumer<Long, Long>> consumers = new HashMap<>(); // by log
        private KafkaProducer<Long, Long> transactional;

        synchronized Outcome sendAll(Request request) throws InterruptedException {
            List<?> steps = (List<?>)request.value();
            boolean aborts = steps.get(steps.size() - 1).equals(List.of("abort")), commits = false;
            try {
                if (transactional == null) {
                    transactional = producer(Map.of("transactional.id", "client" + request.client(),
                                                    "transaction.timeout.ms", 2 * PATIENCE_MS));
                    transactional.initTransactions();
                }
                transactional.beginTransaction();
                List<List<?>> results = append(transactional, steps.subList(0, steps.size() - (aborts ? 1 : 0)));
                if (aborts) {
                    transactional.abortTransaction();
                    return Outcome.fail("aborted");
                }
                commits = true;
                transactional.commitTransaction();
                return acknowledged(transactional, results);
            } catch (ExecutionException | KafkaException | IllegalStateException e) {
                // The next producer with this id fences the old one, and ends its transaction.
                if (transactional != null) transactional.close(Duration.ZERO);
                transactional = null;
                return commits ? Outcome.unknown(reason(e)) : Outcome.fail(reason(e));
            }
        }

        /** Kafka's poll may be empty at any time, but harrow takes an empty result for the end of the log. */
        synchronized Outcome poll(Request request) throws InterruptedException {
            TopicPartition log = new TopicPartition(request.key(), 0);
            var consumer = consumers.computeIfAbsent(request.key(), name -> consumer(log));
            long deadline = System.nanoTime() + request.timeout().toNanos() / 2;
            List<List<Long>> entries = new ArrayList<>();
            try {
                // This end includes open transactions, behind which there may be committed messages.
                long end = admin.listOffsets(Map.of(log, OffsetSpec.latest()))
                               .partitionResult(log)
                               .get(request.timeout().toMillis() / 2, TimeUnit.MILLISECONDS)
                               .offset();
                while (entries.isEmpty() && consumer.position(log) < end) {
                    if (System.nanoTime() > deadline) return Outcome.fail("no message, but the log has not ended");
                    consumer.poll(Duration.ofMillis(100)).forEach(r -> entries.add(List.of(r.offset(), r.value())));
                }
            } catch (ExecutionException | TimeoutException | KafkaException e) {
                return Outcome.fail(reason(e));
            }
            return Outcome.ok(List.of(List.of("poll", List.of(List.of(request.key(), entries)))));
        }
    }

    KafkaConsumer<Long, Long> consumer(TopicPartition log) {
        Map<String, Object> config = config(Map.of("isolation.level", "read_committed", "auto.offset.reset", "earliest",
                                                   "fetch.max.wait.ms", 100, "default.api.timeout.ms", PATIENCE_MS));
        var consumer = new KafkaConsumer<>(config, new LongDeserializer(), new LongDeserializer());
        consumer.assign(List.of(log));
        return consumer;
    }

    Session session(Request request) {
        return sessions.computeIfAbsent(request.client(), client -> new Session());
    }

    /** Creates the workload's default logs and the internal topic of transactions, so that no operation waits. */
    Outcome setup(Request request) throws InterruptedException {
        try {
            var topics = List.of(new NewTopic("log1", 1, (short)3), new NewTopic("log2", 1, (short)3));
            admin.createTopics(topics).all().get();
        } catch (ExecutionException e) {
            if (!(e.getCause() instanceof TopicExistsException)) return Outcome.fail(reason(e));
        }

        try (var producer = producer(Map.of("transactional.id", "setup"))) {
            producer.initTransactions();
            return Outcome.ok();
        } catch (KafkaException e) {
            return Outcome.fail(reason(e));
        }
    }

    /** Leaves out the message, whose numbers would keep harrow from counting equal errors together. */
    static String reason(Exception e) {
        return (e.getCause() == null ? e : e.getCause()).getClass().getSimpleName();
    }

    public static void main(String[] args) throws IOException {
        Client client = new Client(args[0], args[1]);
        Harrow.serve(Map.of("setup", client::setup, "send", client::send, "send-all",
                            request
                            -> client.session(request).sendAll(request),
                            "poll", request -> client.session(request).poll(request)));
    }
}
