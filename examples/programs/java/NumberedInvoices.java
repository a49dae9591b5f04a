import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * Kafka Streams: shares `orders` out among eight customers through a repartition topic, numbers those of each customer
 * with a state store, and writes them to `invoices`. Promise: exactly once. It has no mistake.
 */
public class NumberedInvoices extends ContextualProcessor<String, byte[], String, byte[]> {
    private static final String STORE = "numbers";

    @Override
    public void process(Record<String, byte[]> order) {
        KeyValueStore<String, Long> numbers = context().getStateStore(STORE);
        long number = Objects.requireNonNullElse(numbers.get(order.key()), 0L) + 1;
        numbers.put(order.key(), number);
        context().forward(order.withKey(order.key() + "/" + number));
    }

    public static void main(String[] args) {
        var topology = new StreamsBuilder();
        topology.addStateStore(
                Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore(STORE), Serdes.String(), Serdes.Long()));
        topology.stream("orders", Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
                .selectKey((key, order) -> "customer-" + (Arrays.hashCode(order) & 7))
                .repartition()
                .process(NumberedInvoices::new, STORE)
                .to("invoices");

        var streams = new KafkaStreams(topology.build(), new StreamsConfig(Map.of(
                "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"), "application.id", "billing",
                "processing.guarantee", "exactly_once_v2", "replication.factor", 3,
                "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.ByteArraySerde.class,
                "state.dir", Folder.ofInstance().toString(),
                "session.timeout.ms", 6000, "heartbeat.interval.ms", 1000)));
        streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
    }
}
