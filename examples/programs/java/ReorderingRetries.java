import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes the states of six orders to `orders`, 50 a second. The last state of each order must be the last in the log.
 *
 * <p>Mistake: it has turned idempotence off, so a batch that is sent again lands behind those that followed it.
 */
public class ReorderingRetries {
    public static void main(String[] args) throws InterruptedException {
        boolean fixed = List.of(args).contains("--fixed");
        // Idempotence alone leaves a gap: a leader that has refused a producer's very first batch takes its second.
        var producer = new KafkaProducer<>(
                Map.of("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"), "acks", "all", "linger.ms", 0,
                        "enable.idempotence", fixed, "max.in.flight.requests.per.connection", fixed ? 1 : 5),
                new StringSerializer(), new StringSerializer());

        long started = System.currentTimeMillis();
        for (long step = 0; ; step++) {
            var state = new ProducerRecord<>("orders", "order-" + step % 6, "state " + started + "." + step);
            producer.send(state, (stored, error) -> {
                if (error != null) {
                    error.printStackTrace();
                    Runtime.getRuntime().halt(1);
                }
            });
            Thread.sleep(20);
        }
    }
}
