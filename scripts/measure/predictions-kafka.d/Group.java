import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** A consumer group. Each member stands for a process, and has a consumer with the default settings. */
final class Group {
    final String name;
    final Work work;
    private final List<Writer> sources;
    private final Map<String, Object> config = new HashMap<>();
    private final int threads;
    private final List<Member> members = new ArrayList<>();
    private final Map<TopicPartition, BitSet> processed = new HashMap<>();
    private int started;

    Group(String bootstrap, String name, List<Writer> sources, String assignor, int threads, Work work) {
        this.name = name;
        this.sources = sources;
        this.threads = threads;
        this.work = work;
        config.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", name, "auto.offset.reset", "earliest"));
        if (assignor.equals("cooperative-sticky")) {
            config.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
        }
    }

    List<String> topics() {
        return sources.stream().map(source -> source.topic).toList();
    }

    /** The acknowledged records from the first one of each partition that nobody has processed. */
    synchronized long lag() {
        long done = processed.values().stream().mapToLong(offsets -> offsets.nextClearBit(0)).sum();
        return Math.max(0, sources.stream().mapToLong(source -> source.acknowledged.get()).sum() - done);
    }

    /** With the members that are still starting. */
    synchronized int size() {
        return members.size();
    }

    synchronized void resize(int size, int startupSeconds) {
        Applications.report(name, "members", size);
        while (members.size() < size) {
            members.add(new Member(startupSeconds));
        }
        while (members.size() > size) {
            members.remove(members.size() - 1).stopping = true;
        }
    }

    /** Replaces one member after the other. The pause begins when the successor has joined, even without partitions. */
    void roll(int startupSeconds, int pauseSeconds) throws InterruptedException {
        for (int index = 0; index < size(); index++) {
            Member old = members.get(index);
            old.stopping = true;
            old.thread.join();
            var successor = new Member(startupSeconds);
            members.set(index, successor);
            successor.joined.await();
            TimeUnit.SECONDS.sleep(pauseSeconds);
        }
    }

    private void process(ConsumerRecord<byte[], byte[]> record) {
        work.perform();
        var partition = new TopicPartition(record.topic(), record.partition());
        synchronized (this) {
            BitSet offsets = processed.computeIfAbsent(partition, key -> new BitSet());
            if (offsets.get((int) record.offset())) {
                Applications.report(name, "repeated", partition);
            }
            offsets.set((int) record.offset());
        }
    }

    private final class Member implements ConsumerRebalanceListener {
        final int number = ++started;
        final CountDownLatch joined = new CountDownLatch(1);
        final Thread thread;
        volatile boolean stopping;

        Member(int startupSeconds) {
            thread = Applications.spawn(() -> run(startupSeconds));
        }

        private void run(int startupSeconds) throws Exception {
            TimeUnit.SECONDS.sleep(startupSeconds);
            Applications.report(name, "started", number);
            ExecutorService pool = Executors.newFixedThreadPool(threads);
            try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
                consumer.subscribe(topics(), this);
                while (!stopping) {
                    processAll(consumer.poll(Duration.ofMillis(500)), pool);
                }
            }
            pool.shutdown();
            Applications.report(name, "left", number);
        }

        private void processAll(ConsumerRecords<byte[], byte[]> records, ExecutorService pool) throws Exception {
            if (threads == 1) {
                records.forEach(Group.this::process);
                return;
            }
            var tasks = new ArrayList<Future<?>>();
            records.forEach(record -> tasks.add(pool.submit(() -> process(record))));
            for (Future<?> task : tasks) {
                task.get();
            }
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            report("assigned", partitions);
            joined.countDown();
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            report("revoked", partitions);
        }

        private void report(String event, Collection<TopicPartition> partitions) {
            String names = partitions.stream().map(partition -> " " + partition).sorted().collect(Collectors.joining());
            Applications.report(name, event, number + ":" + names);
        }
    }
}
