import java.util.Map;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.BatchMessageListener;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.util.backoff.FixedBackOff;

/** Exactly once: the listener's container has a transaction manager, and repeats a batch that is rolled back. */
public class SpringCopy {
    public static void main(String[] args) {
        String brokers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
        Map<String, Object> reading = Map.of(
                "bootstrap.servers", brokers, "enable.metrics.push", false, "group.id", "billing",
                "auto.offset.reset", "earliest", "isolation.level", "read_committed");
        Map<String, Object> writing = Map.of("bootstrap.servers", brokers, "enable.metrics.push", false);
        var consumers = new DefaultKafkaConsumerFactory<>(reading, new StringDeserializer(), new StringDeserializer());
        var producers = new DefaultKafkaProducerFactory<>(writing, new StringSerializer(), new StringSerializer());
        producers.setTransactionIdPrefix("billing-" + System.getenv("WAVETANK_INSTANCE") + "-");
        var template = new KafkaTemplate<>(producers);

        var properties = new ContainerProperties("orders");
        properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
        properties.setMessageListener((BatchMessageListener<String, String>) orders ->
                orders.forEach(order -> template.send("invoices", order.key(), order.value())));
        var container = new KafkaMessageListenerContainer<>(consumers, properties);
        // The default gives up after ten attempts.
        container.setAfterRollbackProcessor(
                new DefaultAfterRollbackProcessor<>(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS)));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            container.stop();
            producers.destroy();
        }));
        container.start();
    }
}
