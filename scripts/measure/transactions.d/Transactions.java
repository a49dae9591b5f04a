// The load of scripts/measure/transactions. Arguments: BOOTSTRAP WARM SECONDS PID...
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class Transactions {
    static final String TOPIC = "bench-transactions-" + System.currentTimeMillis();
    static final int PARTITIONS = 3, PRODUCERS = 50;

    // Nanoseconds of CPU time that the processes have used.
    static long cpu(List<String> pids) {
        return pids.stream().mapToLong(pid -> ProcessHandle.of(Long.parseLong(pid)).orElseThrow().info().totalCpuDuration().orElseThrow().toNanos()).sum();
    }

    // The times of all commits in nanoseconds, sorted.
    static List<Long> run(List<Producer<byte[], byte[]>> producers, String seconds) throws Exception {
        long end = System.nanoTime() + Long.parseLong(seconds) * 1_000_000_000L;
        var times = new ConcurrentLinkedQueue<Long>();
        var threads = Executors.newCachedThreadPool();
        var running = producers.stream().map(producer -> threads.submit(() -> {
            while (System.nanoTime() < end) {
                producer.beginTransaction();
                for (int partition = 0; partition < PARTITIONS; partition++) producer.send(new ProducerRecord<>(TOPIC, partition, null, new byte[100]));
                long began = System.nanoTime();
                producer.commitTransaction();
                times.add(System.nanoTime() - began);
            }
        })).toList();
        threads.shutdown();
        for (var one : running) one.get();
        return times.stream().sorted().toList();
    }

    public static void main(String[] arguments) throws Exception {
        List<String> pids = List.of(arguments).subList(3, arguments.length);
        try (var admin = Admin.create(Map.of("bootstrap.servers", arguments[0]))) {
            admin.createTopics(List.of(new NewTopic(TOPIC, PARTITIONS, (short) Math.min(3, pids.size())))).all().get();
        }
        List<Producer<byte[], byte[]>> producers = new ArrayList<>();
        for (int number = 0; number < PRODUCERS; number++) {
            Map<String, Object> config = Map.of("bootstrap.servers", arguments[0], "transactional.id", "bench-" + number);
            producers.add(new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer()));
            producers.get(number).initTransactions();
        }
        run(producers, arguments[1]);
        for (int count : new int[] {1, PRODUCERS}) {
            long used = cpu(pids), began = System.nanoTime();
            List<Long> times = run(producers.subList(0, count), arguments[2]);
            int all = times.size();
            System.out.printf("%2d producers %7.0f /s   commit p50 %7.2f ms  p99 %7.2f ms   %7.0f us of CPU each%n", count,
                all * 1e9 / (System.nanoTime() - began), times.get(all / 2) / 1e6, times.get((int) (all * 0.99)) / 1e6, (cpu(pids) - used) / 1e3 / all);
        }
        producers.forEach(Producer::close);
    }
}
