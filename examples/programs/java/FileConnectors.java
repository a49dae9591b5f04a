import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.connect.cli.ConnectDistributed;
import org.apache.kafka.connect.storage.StringConverter;

/**
 * A distributed worker of Kafka Connect. A sink writes `orders` to a file, and a source writes the lines of that file to
 * `invoices`. It has no mistake.
 */
public class FileConnectors {
    public static void main(String[] args) throws Exception {
        String converter = StringConverter.class.getName();
        var worker = new HashMap<>(Map.of(
                "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"), "group.id", "connect",
                "listeners", "http://127.0.0.1:0", "plugin.discovery", "service_load",
                "key.converter", converter, "value.converter", converter, "offset.flush.interval.ms", "1000",
                "scheduled.rebalance.max.delay.ms", "0",
                "consumer.session.timeout.ms", "6000", "consumer.heartbeat.interval.ms", "1000"));
        for (String store : new String[] {"config", "offset", "status"}) {
            worker.put(store + ".storage.topic", "connect-" + store);
        }
        worker.put("offset.storage.partitions", "2");
        worker.put("status.storage.partitions", "2");
        var connect = new ConnectDistributed().startConnect(worker);

        var file = Folder.ofInstance().resolve("orders.txt");
        var connectors = Map.of("Sink", "\"topics\": \"orders\"", "Source", "\"topic\": \"invoices\"");
        var http = HttpClient.newHttpClient();
        for (var connector : connectors.entrySet()) {
            String config = "{\"connector.class\": \"FileStream%s\", \"file\": \"%s\", %s}"
                    .formatted(connector.getKey(), file, connector.getValue());
            var url = connect.rest().serverUrl().resolve("/connectors/" + connector.getKey().toLowerCase() + "/config");
            var put = HttpRequest.newBuilder(url).header("Content-Type", "application/json")
                    .PUT(HttpRequest.BodyPublishers.ofString(config)).build();
            while (http.send(put, BodyHandlers.discarding()).statusCode() >= 300) {
                Thread.sleep(500);
            }
        }
        connect.awaitStop();
    }
}
