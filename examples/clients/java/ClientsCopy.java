import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Exactly once: a transaction for each poll, with the offsets and the member's generation. After an error it makes new
 * clients, which settles the open transaction and goes back to the committed offsets.
 */
public class ClientsCopy {
    private static volatile boolean isStopping;

    public static void main(String[] args) throws InterruptedException {
        var ended = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            isStopping = true;
            ended.join();
        }));
        try {
            while (!isStopping) {
                try {
                    copy();
                } catch (KafkaException error) {
                    error.printStackTrace();
                    Thread.sleep(1000);
                }
            }
        } finally {
            ended.complete(null);
        }
    }

    private static void copy() {
        String brokers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
        Map<String, Object> reading = Map.of(
                "bootstrap.servers", brokers, "enable.metrics.push", false, "group.id", "billing",
                "auto.offset.reset", "earliest", "enable.auto.commit", false, "isolation.level", "read_committed");
        Map<String, Object> writing = Map.of(
                "bootstrap.servers", brokers, "enable.metrics.push", false,
                "transactional.id", "billing-" + System.getenv("WAVETANK_INSTANCE"));
        try (var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
                var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of("orders"));
            while (!isStopping) {
                var orders = consumer.poll(Duration.ofMillis(500));
                if (orders.isEmpty()) {
                    continue;
                }
                producer.beginTransaction();
                orders.forEach(order -> producer.send(new ProducerRecord<>("invoices", order.key(), order.value())));
                producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
            }
        }
    }
}
