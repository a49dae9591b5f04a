import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A producer with the default settings, whose records come at random distances. */
final class Writer {
    final String topic;
    final AtomicLong acknowledged = new AtomicLong();
    private final KafkaProducer<String, byte[]> producer;
    private final Random random = new Random();
    private final int bytes;
    private final int keys;
    private volatile double rate;

    Writer(String bootstrap, String topic, int bytes, int keys, int backlog) {
        this.topic = topic;
        this.bytes = bytes;
        this.keys = keys;
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        producer = new KafkaProducer<>(config, new StringSerializer(), new ByteArraySerializer());
        for (int sent = 0; sent < backlog; sent++) {
            send();
        }
        producer.flush();
    }

    /** In records a second, above 0. The first call starts the traffic. */
    void setRate(double next) {
        boolean first = rate == 0;
        rate = next;
        if (first) {
            Applications.spawn(this::run);
        }
    }

    private void run() {
        for (long due = System.nanoTime(); ; due += (long) (random.nextExponential() / rate * 1e9)) {
            Applications.sleepUntil(due);
            send();
        }
    }

    private void send() {
        var value = new byte[bytes];
        random.nextBytes(value);
        String key = keys == 0 ? null : "key-" + random.nextInt(keys);
        producer.send(new ProducerRecord<>(topic, key, value), (metadata, error) -> {
            if (error != null) {
                Applications.fail(error);
            }
            acknowledged.incrementAndGet();
        });
    }
}
