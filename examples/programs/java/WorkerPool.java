import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Copies `orders` to `invoices` as the group `billing`, with a pool of workers. Promise: at least once.
 *
 * <p>Mistake: it polls again while the workers are busy, so auto-commit commits records that still wait in the pool.
 */
public class WorkerPool {
    public static void main(String[] args) throws Exception {
        boolean fixed = List.of(args).contains("--fixed");
        String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
        // The pool's threads must not keep a process alive whose main thread has failed.
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        var producer = new KafkaProducer<>(
                Map.of("bootstrap.servers", servers), new ByteArraySerializer(), new ByteArraySerializer());
        var consumer = new KafkaConsumer<>(
                Map.of("bootstrap.servers", servers, "group.id", "billing", "auto.offset.reset", "earliest",
                        "auto.commit.interval.ms", 200, "max.poll.records", 32,
                        "session.timeout.ms", 6000, "heartbeat.interval.ms", 1000),
                new ByteArrayDeserializer(), new ByteArrayDeserializer());
        var pool = Executors.newFixedThreadPool(32);

        consumer.subscribe(List.of("orders"));
        while (true) {
            List<Future<?>> jobs = new ArrayList<>();
            for (var order : consumer.poll(Duration.ofMillis(100))) {
                jobs.add(pool.submit(() -> {
                    Thread.sleep(700); // The work: prices are looked up.
                    return producer.send(new ProducerRecord<>("invoices", order.key(), order.value())).get();
                }));
            }
            if (fixed) {
                for (var job : jobs) {
                    job.get();
                }
            }
        }
    }
}
