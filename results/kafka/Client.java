// Kafka's Java clients, controlled by cluster.py. Each input line is a JSON array of a method name and its arguments.

import com.fasterxml.jackson.databind.ObjectMapper;
import java.lang.reflect.InvocationTargetException;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class Client {
    private static final Duration POLL_TIMEOUT = Duration.ofMillis(200);

    private final Map<String, Object> bootstrap;
    private final Map<String, Producer<String, String>> producers = new HashMap<>();
    private final Map<String, Integer> ownedPartitions = new ConcurrentHashMap<>();
    private final List<Future<RecordMetadata>> pendingSends = new ArrayList<>();

    private Client(Map<String, Object> bootstrap) {
        this.bootstrap = bootstrap;
    }

    public static void main(String[] args) throws Exception {
        var client = new Client(Map.of(args[0], args[1]));
        var json = new ObjectMapper();
        var input = new Scanner(System.in);
        var output = System.out;
        System.setOut(System.err);

        while (input.hasNextLine()) {
            List<?> call = json.readValue(input.nextLine(), List.class);
            var method = Arrays.stream(Client.class.getMethods()).filter(m -> m.getName().equals(call.get(0)));
            var response = new HashMap<String, Object>();
            try {
                Object[] arguments = call.subList(1, call.size()).toArray();
                response.put("result", method.findAny().orElseThrow().invoke(client, arguments));
            } catch (InvocationTargetException e) {
                Throwable cause = e;
                while (cause.getCause() != null) cause = cause.getCause();
                response.put("error", cause.getClass().getSimpleName() + ": " + cause.getMessage());
            }
            output.println(json.writeValueAsString(response));
        }
        System.exit(0);
    }

    private Map<String, Object> withBootstrap(Map<String, ?> properties) {
        var all = new HashMap<>(bootstrap);
        all.putAll(properties);
        return all;
    }

    /** Uses a new admin client for each call, so that no result depends on stale metadata. */
    private <T> T callAdmin(java.util.function.Function<Admin, KafkaFuture<T>> call) throws Exception {
        var timeouts = Map.of("request.timeout.ms", 5_000, "default.api.timeout.ms", 15_000);
        try (var admin = Admin.create(withBootstrap(timeouts))) {
            return call.apply(admin).get();
        }
    }

    private Consumer<String, String> createConsumer(Map<String, ?> properties) {
        return new KafkaConsumer<>(withBootstrap(properties), new StringDeserializer(), new StringDeserializer());
    }

    public void format(List<String> arguments) {
        kafka.tools.StorageTool.execute(arguments.toArray(String[]::new), System.err);
    }

    public Object listBrokers() throws Exception {
        return callAdmin(admin -> admin.describeCluster().nodes()).stream().map(Node::id).toList();
    }

    public void createTopic(String name, int partitions, List<Integer> replicas, Map<String, String> properties)
            throws Exception {
        var assignment = new HashMap<Integer, List<Integer>>();
        for (int partition = 0; partition < partitions; partition++) assignment.put(partition, replicas);
        callAdmin(admin -> admin.createTopics(List.of(new NewTopic(name, assignment).configs(properties))).all());
    }

    public void deleteTopic(String name) throws Exception {
        callAdmin(admin -> admin.deleteTopics(List.of(name)).all());
    }

    public Object describe(String topic) throws Exception {
        var topics = callAdmin(admin -> admin.describeTopics(List.of(topic)).allTopicNames());
        var partition = topics.get(topic).partitions().get(0);
        return Map.of(
            "leader", partition.leader() == null ? -1 : partition.leader().id(),
            "isr", partition.isr().stream().map(Node::id).sorted().toList(),
            "elr", partition.elr().stream().map(Node::id).sorted().toList());
    }

    public void setConfig(String type, String name, String key, String value) throws Exception {
        var resource = new ConfigResource(ConfigResource.Type.valueOf(type), name);
        var operation = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
        callAdmin(admin -> admin.incrementalAlterConfigs(Map.of(resource, List.of(operation))).all());
    }

    public void elect(String type, String topic) throws Exception {
        callAdmin(admin -> admin.electLeaders(ElectionType.valueOf(type), Set.of(new TopicPartition(topic, 0))).all());
    }

    public void deleteRecords(String topic, int before) throws Exception {
        var offsets = Map.of(new TopicPartition(topic, 0), RecordsToDelete.beforeOffset(before));
        callAdmin(admin -> admin.deleteRecords(offsets).all());
    }

    public void reassign(String topic, List<Integer> replicas) throws Exception {
        var targets = Map.of(new TopicPartition(topic, 0), Optional.of(new NewPartitionReassignment(replicas)));
        callAdmin(admin -> admin.alterPartitionReassignments(targets).all());
    }

    public boolean isReassigning(String topic) throws Exception {
        var partitions = Set.of(new TopicPartition(topic, 0));
        return !callAdmin(admin -> admin.listPartitionReassignments(partitions).reassignments()).isEmpty();
    }

    public void moveReplica(String topic, int broker, String directory) throws Exception {
        var moves = Map.of(new TopicPartitionReplica(topic, 0, broker), directory);
        callAdmin(admin -> admin.alterReplicaLogDirs(moves).all());
    }

    public int findQuorumLeader() throws Exception {
        return callAdmin(admin -> admin.describeMetadataQuorum().quorumInfo()).leaderId();
    }

    public void removeVoter(int id, String directoryId) throws Exception {
        callAdmin(admin -> admin.removeRaftVoter(id, Uuid.fromString(directoryId)).all());
    }

    public String describeTransaction(String id) throws Exception {
        return callAdmin(admin -> admin.describeTransactions(List.of(id)).description(id)).state().toString();
    }

    public String describeGroup(String id) throws Exception {
        return callAdmin(admin -> admin.describeConsumerGroups(List.of(id)).all()).get(id).groupState().toString();
    }

    /** Creates the topic's producer. A transactional producer also begins a transaction. */
    public void createProducer(String topic, Map<String, ?> properties) {
        var producer = new KafkaProducer<>(withBootstrap(properties), new StringSerializer(), new StringSerializer());
        producers.put(topic, producer);
        if (properties.containsKey("transactional.id")) {
            producer.initTransactions();
            producer.beginTransaction();
        }
    }

    public void abortTransaction(String topic) {
        producers.get(topic).abortTransaction();
    }

    /** Sends to partition 0. The default producer is idempotent and uses acks=all. */
    public void send(String topic, String key, String value) {
        if (!producers.containsKey(topic)) createProducer(topic, Map.of());
        pendingSends.add(producers.get(topic).send(new ProducerRecord<>(topic, 0, key, value)));
    }

    /** Returns how many of the records sent since the last call are acknowledged in time. */
    public int awaitAcks(int seconds) throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(seconds);
        int acknowledged = 0;
        for (var send : pendingSends) {
            try {
                send.get(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
                acknowledged++;
            } catch (ExecutionException | TimeoutException e) {
                System.err.println("Not acknowledged: " + e);
            }
        }
        pendingSends.clear();
        return acknowledged;
    }

    /** Reads the committed keys and values of partition 0 up to its last stable offset. */
    public Object read(String topic, boolean checkCrcs) throws TimeoutException {
        var partition = new TopicPartition(topic, 0);
        var records = new ArrayList<List<String>>();
        var properties = Map.of(
            "auto.offset.reset", "earliest",
            "isolation.level", "read_committed",
            "fetch.max.wait.ms", 50,
            "check.crcs", checkCrcs);
        try (var consumer = createConsumer(properties)) {
            consumer.assign(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            for (int polls = 0; consumer.position(partition) < end; polls++) {
                if (polls == 100) throw new TimeoutException("the consumer did not reach offset " + end);
                for (var record : consumer.poll(POLL_TIMEOUT)) records.add(Arrays.asList(record.key(), record.value()));
            }
        }
        return records;
    }

    /** Starts a member of the group that is named after the topic. */
    public void join(String member, String topic, Map<String, Object> properties, boolean crashOnRevocation) {
        properties.put("group.id", topic);
        var consumer = createConsumer(properties);
        consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
            public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

            public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                if (crashOnRevocation) Runtime.getRuntime().halt(1);
            }
        });
        new Thread(() -> {
            while (true) {
                consumer.poll(POLL_TIMEOUT);
                ownedPartitions.put(topic + "/" + member, consumer.assignment().size());
            }
        }).start();
    }

    public int countOwned(String member, String topic) {
        return ownedPartitions.getOrDefault(topic + "/" + member, 0);
    }
}
