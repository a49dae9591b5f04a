import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Copies `orders` to `invoices` in the share group `billing`. Promise: at least once.
 *
 * <p>Mistake: it polls again before its outputs are acknowledged, and a poll accepts the records of the one before.
 */
public class QueueWorker {
    public static void main(String[] args) throws Exception {
        boolean fixed = List.of(args).contains("--fixed");
        String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
        var producer = new KafkaProducer<>(
                Map.of("bootstrap.servers", servers), new ByteArraySerializer(), new ByteArraySerializer());
        var consumer = new KafkaShareConsumer<>(
                Map.of("bootstrap.servers", servers, "group.id", "billing"),
                new ByteArrayDeserializer(), new ByteArrayDeserializer());

        consumer.subscribe(List.of("orders"));
        while (true) {
            List<Future<?>> sends = new ArrayList<>();
            for (var order : consumer.poll(Duration.ofMillis(100))) {
                sends.add(producer.send(new ProducerRecord<>("invoices", order.key(), order.value())));
            }
            if (fixed) {
                for (var send : sends) {
                    send.get();
                }
            }
        }
    }
}
